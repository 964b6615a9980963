-- Runs another script, and then makes a write that changes nothing. A store that waits for replicas sends it after
-- that script's text, which has become the function run.
--
-- WAIT covers the replication stream only up to the last write of its connection. Without this write it would confirm
-- a repeated request, or a read, although no replica has the data that the reply is based on.
--
-- KEYS[1]  the lease. For load.lua, the store replaces it in this text with KEYS[2], the saved value.
-- ARGV     those of the other script
-- Replies  those of the other script

-- Another program's value is left alone. It is recognized by the lack of one of our flags at its beginning.
local function isForeignValue()
  return redis.call('TYPE', KEYS[1]).ok == 'string' and not string.find(redis.call('GET', KEYS[1]), '^[-+~=]')
end

local reply = run()
local isError = type(reply) ~= 'string'
if isError then
  return reply
end

local NO_SUCH_KEY = -2
local ttlMs = redis.call('PTTL', KEYS[1])
if ttlMs == NO_SUCH_KEY then
  redis.pcall('SET', KEYS[1], '', 'PX', 1)
  redis.call('DEL', KEYS[1])
elseif ttlMs > 0 and not isForeignValue() then
  redis.call('PEXPIRE', KEYS[1], string.format('%.0f', ttlMs))
end
return reply
