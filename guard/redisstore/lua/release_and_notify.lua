-- Ends the owner's lease or its wait, and notifies the first waiter. An exclusive lease can leave a cool-down or a
-- cached result behind.
--
-- KEYS     as in common_state.lua
-- ARGV[1]  the owner
-- ARGV[2]  "trace|label", which is part of a shared holder's identity
-- ARGV[3]  "1" if the owner waits, or a request of it may still be on its way; otherwise ""
-- ARGV[4]  the cool-down in ms, or 0
-- ARGV[5]  "=" and the result to cache during the cool-down, or ""
--
-- "D"                     done
-- "D waited"              done, and somebody had queued behind the lease
-- "N", "O"                the owner had no lease; "N" if the lock is free or shared, and "O" otherwise
-- "N forced", "O forced"  the same, because break.lua has taken the lease
local needsTombstone, coolDownMs, cachedResult = ARGV[3] == '1', ARGV[4], ARGV[5]
local hasCoolDown = coolDownMs ~= '0'

-- Step 1: End the lease. Exclusion: only its owner does, since after an expiry the lock may be another's.

local released = ownsLease
if ownsLease and hasCoolDown then
  -- A cool-down has no owner, so a late copy of a request can neither end nor renew it.
  local coolDown = COOL_DOWN .. string.rep('.', OWNER_LENGTH) .. string.sub(lease, OWNER_LENGTH + 2)
  lease = cachedResult ~= '' and cachedResult or coolDown
  redis.call('SET', KEYS[1], lease, 'PX', coolDownMs)
elseif ownsLease then
  redis.call('DEL', KEYS[1])
  lease = false
elseif isShared then
  local sharedHolder = owner .. '|' .. traceAndLabel
  local expiresMs = redis.call('ZSCORE', KEYS[1], sharedHolder)
  if expiresMs then
    redis.call('ZREM', KEYS[1], sharedHolder)
    released = tonumber(expiresMs) > nowMs
  end
end

-- Step 2: If there was none, find out why.

local wasBroken = false
if not released then
  -- A former primary may lack a lease that its successor has granted. It rejects this write, which changes nothing.
  local probe = redis.pcall('ZREM', KEYS[3], '')
  if type(probe) == 'table' and string.find(probe.err, 'READONLY') then
    return probe
  end
  wasBroken = redis.pcall('GET', KEYS[5]) == 'forced'
end

-- Step 3: Keep a late request of the owner from taking a lock that nobody would release.

if needsTombstone then
  redis.call('SET', KEYS[5], wasBroken and 'forced' or '1', 'PX', TOMBSTONE_MS)
  markContended(TOMBSTONE_MS)
end

-- Step 4: Leave the queue, and notify the first waiter.

if contended then
  local mayBeQueued = needsTombstone or not released
  if mayBeQueued then
    removeWaiter(owner)
  end
  if isShared then
    countSharedHolders()
  end
  local first = waiterAhead()
  if first and released and hasCoolDown then
    notify(first) -- It cannot have the lock yet, but it gets the cached result or learns how long to wait.
  else
    notifyIfAdmissible(first)
  end
end

if released then
  return unpublished .. (leaseFlag == AWAITED and 'D waited' or 'D')
end
return unpublished .. (lease and 'O' or 'N') .. (wasBroken and ' forced' or '')
