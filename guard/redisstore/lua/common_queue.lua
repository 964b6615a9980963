-- Finds the first waiter of a lock and sends notifications. This file follows common_state.lua, which lists the keys.
--
-- A waiter's record is "alive until, in ms|permits|channel|trace|label".
-- A reply may begin with "! channel message ". The script could not publish that message, so its caller does.

local WAITER_ALIVE_MS = 2000 -- A waiter that does not ask again within this time counts as dead.
local CLAIM_WINDOW_MS = 300  -- A notified waiter has this long to take the lock.

-- The queue of a Redlock begins with this member. A replica of ae8f80cb closes the queue if it is missing,
-- since it takes that for the sign of a waiter that polls.
local QUEUE_MARKER = '!'

local function removeWaiter(waiterOwner)
  redis.call('ZREM', KEYS[3], waiterOwner)
  redis.call('HDEL', KEYS[4], waiterOwner)
end

local function writeWaiter(waiterOwner, aliveUntilMs, permits, channel, waiterTraceAndLabel)
  local record = decimal(aliveUntilMs) .. '|' .. permits .. '|' .. channel .. '|' .. waiterTraceAndLabel
  redis.call('HSET', KEYS[4], waiterOwner, record)
end

-- Returns the first live waiter, or nil if there is none before the owner. It removes the dead ones on its way.
local function waiterAhead()
  if not contended then
    return nil
  end
  -- The server does nothing else meanwhile. After that many dead waiters, the request goes ahead of the rest.
  local MAX_REMOVED = 256
  for _ = 1, MAX_REMOVED do
    local first = redis.call('ZRANGE', KEYS[3], 0, 0)[1]
    if first == QUEUE_MARKER then
      first = redis.call('ZRANGE', KEYS[3], 1, 1)[1]
      if not first then
        redis.call('ZREM', KEYS[3], QUEUE_MARKER)
      end
    end
    if not first or first == owner then
      return nil
    end

    local record = redis.call('HGET', KEYS[4], first) or ''
    local aliveUntil, permits, channel, firstTraceAndLabel = string.match(record, '^(%d+)|(%d+)|([^|]*)|(.*)$')
    local aliveForMs = (tonumber(aliveUntil) or 0) - nowMs
    -- A longer time was written before the clock was set back.
    if aliveForMs > 0 and aliveForMs <= WAITER_ALIVE_MS then
      return {
        owner = first, aliveForMs = aliveForMs, permits = tonumber(permits),
        channel = channel, traceAndLabel = firstTraceAndLabel,
      }
    end
    removeWaiter(first)
  end
  return nil
end

-- Every reply that can follow a notification begins with this.
local unpublished = ''

-- A managed Cluster lets no script publish to a channel of another slot.
local function publish(channel, message)
  local failed = type(redis.pcall('PUBLISH', channel, message)) == 'table'
  if failed then
    unpublished = '! ' .. channel .. ' ' .. message .. ' '
  end
end

-- Notifies a waiter that it should ask again. Unless it does so within the claim window, it counts as dead.
local function notify(waiter)
  if waiter.aliveForMs > CLAIM_WINDOW_MS then
    writeWaiter(waiter.owner, nowMs + CLAIM_WINDOW_MS, waiter.permits, waiter.channel, waiter.traceAndLabel)
  end
  publish(waiter.channel, waiter.owner)
end

-- Notifies a waiter, if there is one and it could have the lock now.
local function notifyIfAdmissible(waiter)
  if waiter and hasRoomFor(waiter.permits) then
    notify(waiter)
  end
end

-- Asks the holder of a kept lease to release it. Such a lease has "@" and the holder's channel after its trace.
local function recallKeptLease()
  local mayBeKept = lease and string.find(lease, '@', 1, true) -- This costs far less than the pattern.
  if not mayBeKept then
    return
  end
  local holder, channel = string.match(lease, '^[-+]([%w_-]+)|%d+|[^|@]*@([^|]*)|')
  if holder then
    publish(channel, '@' .. holder)
  end
end
