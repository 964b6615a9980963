-- Reads the state of one lock. This file and common_queue.lua are sent before each of acquire_or_queue.lua,
-- release_and_notify.lua and break.lua, which use their variables and functions.
--
-- KEYS[1]  the lease: a string for an exclusive holder, a sorted set for shared holders
-- KEYS[2]  the fence: the highest token so far, and until when the lock counts as contended
-- KEYS[3]  the queue: a sorted set of owners, scored by ticket
-- KEYS[4]  the waiters: a hash with a record for each owner in the queue
-- KEYS[5]  the tombstone of the owner
-- ARGV     owner, "trace|label", and then the script's own arguments
-- Replies  the error WRONGTYPE if another program has a key of another type in place of the lease
local owner, traceAndLabel = ARGV[1], ARGV[2]

local OWNER_LENGTH = 22
local TOMBSTONE_MS = 60000

local clock = redis.call('TIME')
local nowUs = clock[1] * 1000000 + clock[2]
local nowMs = math.floor(nowUs / 1000)

-- Lua by itself would print only 14 digits, and a token has 16.
local function decimal(number)
  return string.format('%.0f', number)
end

-- The fence

-- A grant stores its first token as the highest so far, and renew.lua may raise that. Each is 0 if it is not stored.
local storedFence = redis.call('GET', KEYS[2]) or 0
local highestToken, contendedUntilMs = tonumber(storedFence), 0
if not highestToken then
  local tokenText, untilText = string.match(storedFence, '^(%d+)|(%d+)$')
  highestToken, contendedUntilMs = tonumber(tokenText) or 0, tonumber(untilText) or 0
end

-- A lock counts as contended for 6 s after a waiter's request, and for a minute after a tombstone was written. Only
-- then does a request for a lease have to look at the queue and at its tombstone.
local contended = contendedUntilMs > nowMs

-- Stores a token as the highest so far. The caller passes its decimal text too, which is costly to make again.
local function writeFence(token, tokenText)
  -- Token order: the fence lasts until the clock is a minute past its token. The clock alone then gives higher ones.
  local FENCE_MARGIN_MS = 60000
  local ttlMs = math.max(math.floor((token - nowUs) / 1000) + FENCE_MARGIN_MS, contendedUntilMs - nowMs)
  local fence = contended and tokenText .. '|' .. decimal(contendedUntilMs) or tokenText
  redis.call('SET', KEYS[2], fence, 'PX', decimal(ttlMs))
end

-- Makes the lock count as contended for about that long. acquire.lua grants no such lock, so no request can bypass
-- the queue or a tombstone.
local function markContended(durationMs)
  local MIN_EXTENSION_MS = 667 -- Less is not worth a write.
  if nowMs + durationMs - contendedUntilMs >= MIN_EXTENSION_MS then
    contended, contendedUntilMs = true, nowMs + durationMs
    writeFence(highestToken, decimal(highestToken))
  end
end

-- The lease

local leaseType = redis.call('TYPE', KEYS[1]).ok
local isShared = false
if leaseType == 'zset' then
  local firstOwner = string.match(redis.call('ZRANGE', KEYS[1], 0, 0)[1], '^([%w_-]+)|')
  isShared = firstOwner and #firstOwner == OWNER_LENGTH
end
if leaseType ~= 'none' and leaseType ~= 'string' and not isShared then
  error('WRONGTYPE another program keeps a ' .. leaseType .. ' under this key')
end

-- This is an exclusive lease, a cool-down, a cached result or another program's value. Each of them excludes all
-- requests. It is false if the lock is free or shared.
local lease = leaseType == 'string' and redis.call('GET', KEYS[1])

-- An exclusive lease begins with a flag of one character, its owner and "|".
local ownsLease = lease and string.sub(lease, 2, OWNER_LENGTH + 2) == owner .. '|'
local leaseFlag = lease and string.sub(lease, 1, 1)
local UNAWAITED, AWAITED, COOL_DOWN, CACHED_RESULT = '-', '+', '~', '='

-- Exclusion: if the lock is shared, a script must call countSharedHolders before it calls hasRoomFor.
local sharedHolders = 0

-- Counts the shared holders whose leases still stand, and removes some of the others.
local function countSharedHolders()
  local MAX_REMOVED = 1024 -- The server does nothing else meanwhile.
  local expired = redis.call('ZCOUNT', KEYS[1], '-inf', nowMs)
  sharedHolders = redis.call('ZCARD', KEYS[1]) - expired
  if sharedHolders == 0 then
    redis.call('UNLINK', KEYS[1])
  elseif expired > 0 then
    redis.call('ZREMRANGEBYRANK', KEYS[1], 0, math.min(expired, MAX_REMOVED) - 1)
  end
end

-- Exclusion: every new grant of acquire_or_queue.lua passes this check. An exclusive request has 0 permits, and so
-- needs a lock without any holder. A shared request needs fewer holders than it has permits.
local function hasRoomFor(permits)
  return not lease and (sharedHolders == 0 or sharedHolders < permits)
end
