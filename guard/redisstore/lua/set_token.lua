-- Gives an exclusive lease the token that it has on the other nodes of a Redlock. The lease's expiry and the highest
-- token so far stay as they are.
--
-- KEYS[1]  the lease
-- ARGV[1]  the owner
-- ARGV[2]  the token, in µs
--
-- "D"  done
-- "N"  the owner does not hold the lock
local owner, token = ARGV[1], ARGV[2]
local PREFIX_LENGTH = 24 -- A lease begins with a flag of one character, its owner and "|".

-- Token order: the lease of a later holder keeps its own token.
local lease = redis.pcall('GET', KEYS[1])
local ownsLease = type(lease) == 'string' and string.sub(lease, 2, PREFIX_LENGTH) == owner .. '|'
if not ownsLease then
  return 'N'
end

local prefix, suffix = string.sub(lease, 1, PREFIX_LENGTH), string.match(lease, '|.*', PREFIX_LENGTH + 1)
redis.call('SET', KEYS[1], prefix .. token .. suffix, 'KEEPTTL')
return 'D'
