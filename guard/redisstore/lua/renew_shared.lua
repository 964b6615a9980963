-- Extends the lease of one shared holder.
--
-- KEYS[1]  the lease: a sorted set of shared holders, scored by the end of their leases in ms
-- ARGV[1]  the holder: "owner|trace|label"
-- ARGV[2]  the TTL in ms
--
-- "G 0 0"  renewed, in the form of renew.lua's reply
-- "N"      the lease was over
local holder, ttlMs = ARGV[1], tonumber(ARGV[2])

local clock = redis.call('TIME')
local nowMs = clock[1] * 1000 + math.floor(clock[2] / 1000)

-- Step 1: Check the lease. Exclusion: an expired one is never revived, since another holder may have its permit by now.

local expiresMs = tonumber(redis.pcall('ZSCORE', KEYS[1], holder) or '')
if not expiresMs or expiresMs <= nowMs then
  -- A former primary may lack a lease that its successor has granted, and rejects this write. The write changes
  -- nothing, since no set has such a member.
  local probe = redis.pcall('ZREM', KEYS[1], '|' .. holder)
  if type(probe) == 'table' and string.find(probe.err, 'READONLY') then
    return probe
  end
  return 'N'
end

-- Step 2: Extend the key and the lease. Exclusion: neither gets shorter, since holders rely on earlier promises.

-- PEXPIRE is unconditional so that WAIT has a write to confirm. It comes first because a full server refuses ZADD as
-- a script's first write.
local keyTtlMs = math.max(redis.call('PTTL', KEYS[1]), ttlMs)
redis.call('PEXPIRE', KEYS[1], string.format('%.0f', keyTtlMs))
redis.call('ZADD', KEYS[1], string.format('%.0f', math.max(expiresMs, nowMs + ttlMs)), holder)
return 'G 0 0'
