-- Continues a SCAN and returns only the keys that hold the record of a job. It changes nothing.
-- It is the one script that reads keys which it was not given, so its caller must expect a refusal.
-- ARGV 1 cursor  2 pattern of the keys  3 prefix of a record  4 marker of a job
-- {cursor, previous, key...}  the cursor is '0' at the end; previous is where the last SCAN began

-- The server does nothing else meanwhile, so a call ends after about 1000 keys or 2 MB of values.
local reply, read = { ARGV[1], '' }, 0
for _ = 1, 10 do
  local page = redis.call('SCAN', reply[1], 'MATCH', ARGV[2], 'COUNT', 100)
  reply[1], reply[2] = page[1], reply[1]
  for _, key in ipairs(page[2]) do
    local value = redis.pcall('HGET', key, 'value')
    if type(value) == 'string' then
      read = read + #value
      if string.sub(value, 1, #ARGV[3]) == ARGV[3] and string.find(value, ARGV[4], 1, true) then reply[#reply + 1] = key end
    elseif value then
      -- The read failed, as for a slot that is migrating. The caller's own read follows a redirection.
      reply[#reply + 1] = key
    end
  end
  if reply[1] == '0' or read > 2000000 then break end
end
return reply
