-- Continues a SCAN, and returns only the keys that hold the record of a job. It changes nothing.
--
-- KEYS     none. This is the only script that reads keys which it was not given, so a server may refuse it.
-- ARGV[1]  the cursor
-- ARGV[2]  the pattern of the keys of saved values
-- ARGV[3]  the prefix of every record
-- ARGV[4]  the marker that only the record of a job contains
--
-- The reply is an array: the next cursor, which is "0" at the end, the cursor of the last SCAN, and then the keys.
local cursor, keyPattern, recordPrefix, jobMarker = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

-- The server does nothing else meanwhile, so a call ends after about 1000 keys or 2 MB of values.
local MAX_SCANS, KEYS_PER_SCAN, MAX_BYTES = 10, 100, 2000000

local bytesRead = 0

local function mayBeJob(key)
  local value = redis.pcall('HGET', key, 'value')
  if not value then
    return false
  end
  -- The read can fail, as for a slot that is migrating. The caller's own read then follows the redirection.
  if type(value) ~= 'string' then
    return true
  end
  bytesRead = bytesRead + #value
  return string.sub(value, 1, #recordPrefix) == recordPrefix and string.find(value, jobMarker, 1, true)
end

local reply = { cursor, '' }
for _ = 1, MAX_SCANS do
  local page = redis.call('SCAN', cursor, 'MATCH', keyPattern, 'COUNT', KEYS_PER_SCAN)
  local nextCursor, keys = page[1], page[2]
  for _, key in ipairs(keys) do
    if mayBeJob(key) then
      reply[#reply + 1] = key
    end
  end
  reply[1], reply[2] = nextCursor, cursor
  cursor = nextCursor
  if cursor == '0' or bytesRead > MAX_BYTES then
    break
  end
end
return reply
