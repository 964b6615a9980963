-- Saves a value beside a lock, if the owner holds the lock exclusively and the version is newer than the stored one.
--
-- KEYS[1]  the lease
-- KEYS[2]  the saved value: a hash with the fields version, expiry and value
-- ARGV[1]  the owner. It is "" if a Redlock repairs this node with a value from another.
-- ARGV[2]  the version's token
-- ARGV[3]  the version's count
-- ARGV[4]  how long the value is kept, in ms
-- ARGV[5]  how long the version is kept, in ms
-- ARGV[6]  the value
-- ARGV[7]  "1" on a node of a Redlock, or ""
--
-- "W token count"  the version that is stored now
-- "N"              nobody holds the lock
-- "O"              another holds it
local owner, token, count = ARGV[1], ARGV[2], ARGV[3]
local keepMs, versionTtlMs, value = tonumber(ARGV[4]), tonumber(ARGV[5]), ARGV[6]
local isRedlockNode = ARGV[7] == '1'

-- Compares decimal texts, since Lua would round numbers above 2^53.
local function isAbove(a, b)
  if #a ~= #b then
    return #a > #b
  end
  return a > b
end

-- Step 1: Check the owner. Exclusion: a former holder cannot overwrite the value of a later one.

local isRepair = isRedlockNode and owner == ''
if not isRepair then
  local leaseType = redis.call('TYPE', KEYS[1]).ok
  if leaseType == 'none' then
    return 'N'
  end
  local holder = leaseType == 'string' and string.match(redis.call('GET', KEYS[1]), '^[-+]([^|]+)|')
  if holder ~= owner then
    return 'O'
  end
end

-- Step 2: Compare the versions. Token order: a late request cannot bring an older value back.

local storedVersion = redis.call('HGET', KEYS[2], 'version') or '0 0'
local storedToken, storedCount = string.match(storedVersion, '^(%d+) (%d+)')
local isNewer = isAbove(token, storedToken) or (token == storedToken and isAbove(count, storedCount))
if not isNewer then
  return 'W ' .. storedVersion
end

-- Step 3: Store the value.

local clock = redis.call('TIME')
local expiresMs = clock[1] * 1000 + math.floor(clock[2] / 1000) + keepMs
if isRedlockNode then
  -- The version must outlast an older value that another node may still have.
  versionTtlMs = math.max(versionTtlMs, redis.call('PTTL', KEYS[2]))
end
local version = token .. ' ' .. count
redis.call('HSET', KEYS[2], 'version', version, 'expiry', string.format('%.0f', expiresMs), 'value', value)
redis.call('PEXPIRE', KEYS[2], string.format('%.0f', versionTtlMs))
return 'W ' .. version
