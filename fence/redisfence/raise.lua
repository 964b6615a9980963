-- Checks and raises the highest token so far of each lock that the caller holds. It is sent before the caller's script,
-- and removes its own key and arguments, so that script sees only the caller's.
--
-- KEYS     the caller's, and then a hash with the field "lock's name" = "token owner" for each lock
-- ARGV     the caller's, then the name, token and hashed owner of each lock, and last the number of locks
-- Replies  those of the caller's script, or the error "STALETOKEN n token" if lock number n has had that token from
--          a later holder. Nothing has changed then.
do
  local KEYS = { table.remove(KEYS) } -- Some managed servers accept only a literal index into KEYS as a key.
  local locks = tonumber(table.remove(ARGV))

  -- Step 1: Check all locks before the first write.
  local newFields = {}
  for n = locks, 1, -1 do
    local owner = table.remove(ARGV)
    local token = table.remove(ARGV)
    local name = table.remove(ARGV)
    local presented, stored = token .. ' ' .. owner, redis.call('HGET', KEYS[1], name)
    if presented ~= stored then
      -- Token order: another grant than the stored one needs a higher token, even if its own is equal.
      local highestToken = string.match(stored or '0', '^%d+')
      if tonumber(token) <= tonumber(highestToken) then
        return redis.error_reply('STALETOKEN ' .. n .. ' ' .. highestToken)
      end
      newFields[#newFields + 1] = name
      newFields[#newFields + 1] = presented
    end
  end

  -- Step 2: Store the new tokens.
  local VALUES_PER_WRITE = 1000 -- Lua unpacks fewer than 8,000 values at once.
  for first = 1, #newFields, VALUES_PER_WRITE do
    redis.call('HSET', KEYS[1], unpack(newFields, first, math.min(first + VALUES_PER_WRITE - 1, #newFields)))
  end
end
