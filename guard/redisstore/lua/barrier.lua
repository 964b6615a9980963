-- Does nothing. The store sends it with confirm.lua, so that the WAIT behind it covers all earlier writes of the server.
-- That confirms a request which was sent before the store knew of the replicas, and shows whether a missing one is back.
--
-- KEYS[1]  the lease, which is the key that confirm.lua touches
-- Replies  "D"
return 'D'
