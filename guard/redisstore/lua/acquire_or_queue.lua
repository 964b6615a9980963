-- Grants an exclusive or a shared lease if it is the owner's turn. Otherwise it gives the owner a position in the
-- queue. A waiter repeats this request until it has the lock. The steps are at the end of the file.
--
-- KEYS     as in common_state.lua
-- ARGV[1]  the owner
-- ARGV[2]  "trace|label"
-- ARGV[3]  the TTL in ms
-- ARGV[4]  the permits: 0 for an exclusive lease, or how many holders may share the lock
-- ARGV[5]  the channel for notifications, or "" to take no position
-- ARGV[6]  the ticket of an earlier reply, or "". A Redlock chooses its tickets itself: a negative number for a
--          waiter, "poll" for one that cannot queue, or "repair" to pass the queue.
-- ARGV[7]  the floor: the lowest token that the caller accepts, in µs, or ""
-- ARGV[8]  the restart grace in s, or ""
--
-- In the replies, sec and usec are the server's time, and highest is the highest token before this request.
--
-- "G token sec usec awaited highest"            granted; awaited is 1 if others wait for an exclusive lease
-- "H ttl highest sec usec first ticket holder"  held, or another's turn; see refuse below
-- "V ttl value"                                 a cached result, which lasts for ttl ms
-- "T"                                           the owner has a tombstone
-- "R"                                           the floor is out of range
-- "U seconds"                                   the restart grace lasts for that long
-- "I"                                           the restart grace cannot be checked, since INFO is denied
local ttlMs, permits, channel = tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[5]
local ticket, floor, graceSeconds = tonumber(ARGV[6]), tonumber(ARGV[7]), tonumber(ARGV[8])
local polls, repairs = ARGV[6] == 'poll', ARGV[6] == 'repair'
local hasRedlockTicket = ticket and ticket < 0

local MAX_TOKEN_LEAD_US = 3600 * 1000000
local serverTime = clock[1] .. ' ' .. clock[2]

-- Granting

local function granted(tokenText, awaited, highestText)
  return unpublished .. 'G ' .. tokenText .. ' ' .. serverTime .. (awaited and ' 1 ' or ' 0 ') .. highestText
end

-- Exclusion: no request shortens the key's life, since a holder relies on what it was promised before.
local function extendLeaseKey()
  if redis.call('PTTL', KEYS[1]) < ttlMs then
    redis.call('PEXPIRE', KEYS[1], decimal(ttlMs))
  end
end

-- Extends the lease that an earlier copy of this request was granted, and returns the reply. Returns nil if there is none.
local function repeatGrant()
  if ownsLease then
    extendLeaseKey()
    return granted(string.match(lease, '^.[^|]*|(%d+)'), leaseFlag == AWAITED, '0')
  end
  if not isShared then
    return nil
  end
  local member = owner .. '|' .. traceAndLabel
  local expiresMs = tonumber(redis.call('ZSCORE', KEYS[1], member) or 0)
  -- Exclusion: an expired lease is not revived, since another holder may have its permit by now.
  if expiresMs <= nowMs then
    return nil
  end
  redis.call('ZADD', KEYS[1], decimal(math.max(expiresMs, nowMs + ttlMs)), member)
  extendLeaseKey()
  return granted(decimal(nowUs), false, '0')
end

local function grantShared()
  redis.call('ZADD', KEYS[1], decimal(nowMs + ttlMs), owner .. '|' .. traceAndLabel)
  extendLeaseKey()
  sharedHolders = sharedHolders + 1
  notifyIfAdmissible(waiterAhead())
  return granted(decimal(nowUs), false, decimal(highestToken))
end

local function grantExclusive()
  -- Token order: the token is above all those of the last grant, even if the clock was set back.
  local afterLastGrant = highestToken > 0 and highestToken + TOKENS_PER_GRANT or 0
  local token = math.max(nowUs, afterLastGrant, floor or 0)
  local tokenText = decimal(token)

  local awaited = contended and redis.call('EXISTS', KEYS[3]) == 1
  local flag = awaited and AWAITED or UNAWAITED
  redis.call('SET', KEYS[1], flag .. owner .. '|' .. tokenText .. '|' .. traceAndLabel, 'PX', decimal(ttlMs))
  writeFence(token, tokenText)
  return granted(tokenText, awaited, decimal(highestToken))
end

-- Returns the reply for a server that is in its restart grace, or nil.
local function graceRefusal(seconds)
  local info = redis.pcall('INFO', 'server')
  local uptime = type(info) == 'string' and tonumber(string.match(info, 'uptime_in_seconds:(%-?%d+)'))
  if not uptime then
    return 'I'
  end
  if uptime < seconds then
    return 'U ' .. decimal(seconds - uptime)
  end
  return nil
end

-- Queueing

-- A queue would starve a Redlock's waiter that polls. So this node closes the queue, and all waiters poll for a while.
local function closeQueueIfSomebodyPolls()
  local CLOSED_MS = 60000
  local markerIsMissing = hasRedlockTicket and not redis.call('ZSCORE', KEYS[3], QUEUE_MARKER)
  local somebodyPolls = polls or markerIsMissing
  if somebodyPolls and redis.call('EXISTS', KEYS[3]) == 1 then
    redis.call('DEL', KEYS[3], KEYS[4])
    redis.call('HSET', KEYS[4], 'closed', '1')
    redis.call('PEXPIRE', KEYS[4], CLOSED_MS)
  end
end

-- Gives the owner the position of its ticket, even if it was removed as dead.
local function restorePosition()
  if not hasRedlockTicket then
    -- A ticket from before the clock was set back would otherwise be the last for a long time.
    redis.call('ZADD', KEYS[3], 'NX', decimal(math.min(ticket, nowUs)), owner)
  elseif redis.call('HGET', KEYS[4], 'closed') then
    channel = ''
  else
    redis.call('ZADD', KEYS[3], '-inf', QUEUE_MARKER, ARGV[6], owner)
  end
end

-- Keeps the owner in the queue, or appends it, and returns its ticket.
local function enqueue()
  local position = tonumber(redis.call('ZSCORE', KEYS[3], owner) or '')
  local ticketText = position and decimal(position)
  if not position then
    -- A ticket is a time, so that an old one precedes a new one even if the queue was empty in between.
    local lastTicket = tonumber(redis.call('ZRANGE', KEYS[3], -1, -1, 'WITHSCORES')[2]) or 0
    ticketText = decimal(math.max(nowUs, lastTicket + 1))
    redis.call('ZADD', KEYS[3], ticketText, owner)
  end
  writeWaiter(owner, nowMs + WAITER_ALIVE_MS, permits, channel, traceAndLabel)

  local QUEUE_TTL_MS = 3 * WAITER_ALIVE_MS
  redis.call('PEXPIRE', KEYS[3], QUEUE_TTL_MS)
  redis.call('PEXPIRE', KEYS[4], QUEUE_TTL_MS)

  -- release.lua does not end a lease with the new flag, so the holder's release will notify the first waiter.
  -- Another program's value may begin with "-" too, and must stay as it is.
  local holder = leaseFlag == UNAWAITED and string.match(lease, '^.([%w_-]+)|%d+|')
  if holder and #holder == OWNER_LENGTH then
    redis.call('SETRANGE', KEYS[1], 0, AWAITED)
  end
  markContended(QUEUE_TTL_MS)
  return ticketText
end

-- Returns the reply "H", whose fields are these:
--
--   ttl     the ms until the holder's lease ends; -2 if the lock is free, -1 if the key has no expiry
--   first   1 if no waiter is ahead of the owner
--   ticket  the owner's ticket, or "-" if it has no position
--   holder  the value of the lease, or "*" and the shared holder whose lease ends first, or nothing
local function refuse(isFirst, ticketText)
  local holder, leftMs = lease or '', redis.call('PTTL', KEYS[1])
  if sharedHolders > 0 then
    local soonest = redis.call('ZRANGEBYSCORE', KEYS[1], '(' .. decimal(nowMs), '+inf', 'WITHSCORES', 'LIMIT', 0, 1)
    holder, leftMs = '*' .. soonest[1], soonest[2] - nowMs
  end
  return unpublished .. 'H ' .. decimal(leftMs) .. ' ' .. decimal(highestToken) .. ' ' .. serverTime
    .. (isFirst and ' 1 ' or ' 0 ') .. ticketText .. ' ' .. holder
end

-- Step 1: Reject requests that must not be granted.

-- A late request of an owner that has given up would take a lock that nobody releases.
if contended and redis.call('EXISTS', KEYS[5]) == 1 then
  return 'T'
end

-- Token order: after a data loss, tokens rise again only once the clock has passed the last one.
if floor and floor > nowUs + MAX_TOKEN_LEAD_US then
  return 'R'
end

-- Step 2: Answer a repeated request, or one for a cached result.

if isShared then
  countSharedHolders()
end
local repeated = repeatGrant()
if repeated then
  return repeated
end

if leaseFlag == CACHED_RESULT then
  removeWaiter(owner)
  local nextReader = waiterAhead()
  if nextReader then
    notify(nextReader)
  end
  return unpublished .. 'V ' .. redis.call('PTTL', KEYS[1]) .. ' ' .. string.sub(lease, 2)
end

-- Step 3: Find the owner's position.

closeQueueIfSomebodyPolls()
if ticket then
  restorePosition()
end
local ahead = not repairs and waiterAhead()

-- Step 4: Make the owner wait unless it is first and the lock has room.

if ahead or not hasRoomFor(permits) then
  notifyIfAdmissible(ahead) -- The last lease may have expired, which notifies nobody.
  local ticketText = channel ~= '' and enqueue() or '-'
  recallKeptLease()
  return refuse(not ahead, ticketText)
end

-- Step 5: Leave the queue, unless the restart grace forbids the grant.

-- A Redlock's waiter leaves even then, since restorePosition has given its entry no expiry.
if hasRedlockTicket then
  removeWaiter(owner)
  local onlyMarkerIsLeft = not redis.call('ZRANGE', KEYS[3], 1, 1)[1]
  if onlyMarkerIsLeft then
    redis.call('ZREM', KEYS[3], QUEUE_MARKER)
  end
end

-- Exclusion: a restarted server may have lost leases that still stand. Shared holders do not prove that the grace is
-- over, since they may come from an old snapshot.
local refusal = graceSeconds and graceRefusal(graceSeconds)
if refusal then
  return refusal
end

local mayBeQueued = contended or ticket
if mayBeQueued and not hasRedlockTicket then
  removeWaiter(owner)
end

-- Step 6: Grant the lease.

if permits > 0 then
  return grantShared()
end
return grantExclusive()
