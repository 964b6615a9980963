-- Lists the holders and waiters of a lock, and reads an owner's tombstone. It changes nothing.
--
-- KEYS     as in common_state.lua
-- ARGV[1]  "1" to list the waiters too, or ""
--
-- The reply is "L highest sec usec tombstone": the highest token so far, the server's time, and the tombstone's value
-- or "-". Entries follow, in which length counts the bytes of the last field and ttl is in ms:
--
-- " A ttl length value"              an exclusive lease, a cool-down, a cached result or another program's string
-- " T ttl length owner|trace|label"  a shared holder
-- " F ttl 0 "                        another program's key of another type
-- " W permits length trace|label"    a waiter
local listsWaiters = ARGV[1] == '1'

local OWNER_LENGTH, CACHED_RESULT = 22, '='
local WAITER_ALIVE_MS = 2000 -- See common_queue.lua.
local MAX_ENTRIES = 1000     -- This limits holders and waiters separately.
local MAX_VALUE_BYTES = 1000 -- Another program's value may be large.

local clock = redis.call('TIME')
local nowMs = clock[1] * 1000 + math.floor(clock[2] / 1000)

-- Returns the result of a read, or "" if the key is missing or has another type.
local function textOf(result)
  return type(result) == 'string' and result or ''
end

local highestToken = string.match(textOf(redis.pcall('GET', KEYS[2])), '^%d+') or '0'
local tombstone = string.match(textOf(redis.pcall('GET', KEYS[5])), '^%w+') or '-'
local reply = { 'L', highestToken, clock[1], clock[2], tombstone }

local function addEntry(kind, number, text)
  reply[#reply + 1] = kind .. ' ' .. string.format('%.0f', number) .. ' ' .. #text .. ' ' .. text
end

local function addExclusiveHolder()
  local lease = redis.call('GET', KEYS[1])
  if string.sub(lease, 1, 1) ~= CACHED_RESULT then
    lease = string.sub(lease, 1, MAX_VALUE_BYTES)
  end
  addEntry('A', redis.call('PTTL', KEYS[1]), lease)
end

-- Reports whether a sorted set is ours.
local function hasSharedHolders()
  local firstOwner = string.match(redis.call('ZRANGE', KEYS[1], 0, 0)[1], '^([%w_-]+)|')
  return firstOwner and #firstOwner == OWNER_LENGTH
end

local function addSharedHolders()
  local afterNow = '(' .. string.format('%.0f', nowMs)
  local holders = redis.call('ZRANGEBYSCORE', KEYS[1], afterNow, '+inf', 'WITHSCORES', 'LIMIT', 0, MAX_ENTRIES)
  for i = 1, #holders, 2 do
    local holder, expiresMs = holders[i], holders[i + 1]
    addEntry('T', expiresMs - nowMs, holder)
  end
end

local function addLiveWaiters()
  for _, owner in ipairs(redis.pcall('ZRANGE', KEYS[3], 0, MAX_ENTRIES - 1)) do
    local record = textOf(redis.pcall('HGET', KEYS[4], owner))
    local aliveUntil, permits, traceAndLabel = string.match(record, '^(%d+)|(%d+)|[^|]*|(.*)$')
    local aliveForMs = (tonumber(aliveUntil) or 0) - nowMs
    if aliveForMs > 0 and aliveForMs <= WAITER_ALIVE_MS then
      addEntry('W', tonumber(permits), traceAndLabel)
    end
  end
end

local leaseType = redis.call('TYPE', KEYS[1]).ok
if leaseType == 'string' then
  addExclusiveHolder()
elseif leaseType == 'zset' and hasSharedHolders() then
  addSharedHolders()
elseif leaseType ~= 'none' then
  addEntry('F', redis.call('PTTL', KEYS[1]), '')
end
if listsWaiters then
  addLiveWaiters()
end
return table.concat(reply, ' ')
