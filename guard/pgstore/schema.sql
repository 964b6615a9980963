-- The tables and functions of holdfast's PostgreSQL store. Running this again, or over the schema of an older release,
-- keeps all data and locks no role out. The functions run with the rights of their caller.
--
-- https://github.com/holdfast-go/holdfast/blob/main/guard/pgstore/schema.md follows a lock through them. The checks that
-- safety rests on are marked "Exclusion:" and "Token order:".
--
-- A function that an older release lacks stands before its callers, so locks keep working if the statements are committed
-- one by one. The parts are:
--   1. The table of locks
--   2. The format of entries
--   3. The queue
--   4. Rows and transactions
--   5. The count of permits
--   6. Acquiring and waiting
--   7. Renewing, releasing and breaking a permit
--   8. Saved values
--   9. The operations that every release has
--
-- Durations are in µs, and times in µs since 1970 by the server's clock. Most functions have some of these arguments:
--   key  the name of a lock
--   me   the caller's owner id, which has 22 characters
--   at   the current time
DO $$ BEGIN
	PERFORM pg_advisory_xact_lock(x'686f6c6466617374'::bigint); -- Migrations in one transaction each take turns. The key spells holdfast.
	IF current_setting('server_encoding') <> 'UTF8' THEN -- Drivers differ in how they convert, so one name could become two.
		RAISE 'holdfast needs a database with the encoding UTF8, and this one has %', current_setting('server_encoding');
	END IF;
END $$;


-- 1. The table of locks

-- Each lock has one row. Whatever changes a lock takes a row lock on it, so READ COMMITTED is enough.
--
-- Names have no braces, so the table also has room for rows about one owner of a lock. Their column owner is empty, so
-- older releases neither list them nor need further rights, and they are swept like the rows of free locks:
--   NAME{permit}OWNER  the lease of a shared holder, with its token, expiry, label and trace
--   NAME{gone}OWNER    the tombstone of an owner that has given up, whose late requests are refused
--   NAME{passed}OWNER  a waiter that has missed its turn
CREATE TABLE IF NOT EXISTS holdfast (
	name    text COLLATE "C" PRIMARY KEY,
	owner   text   NOT NULL DEFAULT '',   -- the holder; '' after a release, 'rest' in a cool-down, 'shared:' and a count of permits
	token   bigint NOT NULL DEFAULT 0,    -- the highest token that was granted
	expires bigint NOT NULL,              -- when the lease or the cool-down ends, or since when the lock is free
	label   text   NOT NULL DEFAULT '',   -- the holder's label
	trace   text   NOT NULL DEFAULT '',   -- the holder's trace
	value   text   NOT NULL DEFAULT '',   -- the cached result that requests get during the cool-down
	line    text[] NOT NULL DEFAULT '{}', -- the queue: an entry for each waiter, in the order of their turns
	gone    text[] NOT NULL DEFAULT '{}'  -- an entry for each owner that was broken, and one that points to the tombstones
);

-- Returns the current time, which advances within a transaction. The store also calls this without its schema in the
-- search_path, so it must not call another function of this file.
CREATE OR REPLACE FUNCTION holdfast_now() RETURNS bigint
LANGUAGE sql AS $$ SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint $$;


-- 2. The format of entries
--
-- An entry is an element of the column line or gone. In this file, only the functions of this part know its format:
--
--   characters  in line                                        in gone
--   1 to 22     the owner                                      the owner
--   23 to 38    until when the entry counts                    until when the entry counts
--   39          ! listens, - polls, + has missed a turn        "forced" if its lease was broken, or nothing
--   from 40     {permits} of a shared waiter, then trace|label
--
-- The planner inlines the SQL functions of this file. A function with a query is written in PL/pgSQL, since an SQL function
-- that cannot be inlined is planned again in each transaction.

-- Returns the entry of a waiter. until is a time, and permits is 0 if the waiter wants an exclusive lock.
CREATE OR REPLACE FUNCTION holdfast_waiter_entry(owner text, until bigint, permits bigint, trace text, label text, listens boolean, missed_turn boolean) RETURNS text
LANGUAGE sql AS $$
	SELECT owner || until
		|| CASE WHEN missed_turn THEN '+' WHEN listens THEN '!' ELSE '-' END
		|| CASE WHEN permits > 0 THEN '{' || permits || '}' ELSE '' END
		|| translate(trace, '|{', '') || '|' || label
$$;

-- Returns an entry for the column gone, which counts for a minute.
CREATE OR REPLACE FUNCTION holdfast_gone_entry(owner text, at bigint, forced boolean) RETURNS text
LANGUAGE sql AS $$ SELECT owner || (at + 60 * 1000000) || CASE WHEN forced THEN 'forced' ELSE '' END $$;

-- Each of the next six functions reads one field.
CREATE OR REPLACE FUNCTION holdfast_entry_owner(entry text) RETURNS text
LANGUAGE sql AS $$ SELECT left(entry, 22) $$;

CREATE OR REPLACE FUNCTION holdfast_entry_until(entry text) RETURNS bigint
LANGUAGE sql AS $$ SELECT substr(entry, 23, 16)::bigint $$;

CREATE OR REPLACE FUNCTION holdfast_entry_missed_turn(entry text) RETURNS boolean
LANGUAGE sql AS $$ SELECT substr(entry, 39, 1) = '+' $$;

-- Reports whether a waiter may listen for notifications. The entry of one that has missed a turn does not say.
CREATE OR REPLACE FUNCTION holdfast_entry_listens(entry text) RETURNS boolean
LANGUAGE sql AS $$ SELECT substr(entry, 39, 1) <> '-' $$;

CREATE OR REPLACE FUNCTION holdfast_entry_shared(entry text) RETURNS boolean
LANGUAGE sql AS $$ SELECT substr(entry, 40, 1) = '{' $$;

CREATE OR REPLACE FUNCTION holdfast_entry_forced(entry text) RETURNS boolean
LANGUAGE sql AS $$ SELECT substr(entry, 39) = 'forced' $$;

-- Older releases lack the eight functions above. Where EXECUTE is revoked from PUBLIC, their callers would now fail, so
-- they get the owner and the grants of holdfast_now, which every operation needs. They touch no table.
DO $$
DECLARE
	model       record;
	target      regprocedure;
	model_grant record;
BEGIN
	SELECT pronamespace, proowner, proacl INTO model FROM pg_proc WHERE oid = 'holdfast_now()'::regprocedure;
	FOR target IN
		SELECT oid FROM pg_proc
		WHERE pronamespace = model.pronamespace AND (proowner, proacl) IS DISTINCT FROM (model.proowner, model.proacl)
			AND proname IN ('holdfast_waiter_entry', 'holdfast_gone_entry', 'holdfast_entry_owner', 'holdfast_entry_until',
				'holdfast_entry_missed_turn', 'holdfast_entry_listens', 'holdfast_entry_shared', 'holdfast_entry_forced')
	LOOP
		-- Only the owner of a function can replace it in the next migration.
		BEGIN
			EXECUTE format('ALTER FUNCTION %s OWNER TO %s', target, model.proowner::regrole);
		EXCEPTION WHEN insufficient_privilege THEN
			RAISE WARNING 'the function % cannot be given to %: %', target, model.proowner::regrole, SQLERRM;
		END;

		EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', target);
		FOR model_grant IN SELECT * FROM aclexplode(coalesce(model.proacl, acldefault('f', model.proowner))) LOOP
			EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s %s', target,
				CASE WHEN model_grant.grantee = 0 THEN 'PUBLIC' ELSE model_grant.grantee::regrole::text END,
				CASE WHEN model_grant.is_grantable THEN 'WITH GRANT OPTION' END);
		END LOOP;
	END LOOP;
END $$;

-- Returns a waiter's number of permits, or 0 if it wants an exclusive lock.
CREATE OR REPLACE FUNCTION holdfast_limit(entry text) RETURNS bigint
LANGUAGE sql AS $$ SELECT coalesce(substring(substr(entry, 40, 21), '^[{]([0-9]+)[}]')::bigint, 0) $$;

-- Returns the entries of list that still count, and that of me in any case. Like holdfast_now, it must not call another
-- function of this file.
CREATE OR REPLACE FUNCTION holdfast_alive(list text[], me text, at bigint) RETURNS text[]
LANGUAGE plpgsql AS $$
BEGIN
	RETURN ARRAY(SELECT e FROM unnest(list) WITH ORDINALITY u(e, i) WHERE substr(e, 23, 16)::bigint > at OR left(e, 22) = me ORDER BY i);
END $$;


-- 3. The queue

-- Returns how many entries are ahead of that of me. That is all of them if me has none.
CREATE OR REPLACE FUNCTION holdfast_front(line text[], me text) RETURNS int
LANGUAGE plpgsql AS $$
BEGIN
	RETURN coalesce((SELECT i - 1 FROM unnest(line) WITH ORDINALITY u(e, i) WHERE holdfast_entry_owner(e) = me), cardinality(line));
END $$;

-- Returns the entries of list that still count, except that of me.
CREATE OR REPLACE FUNCTION holdfast_without(list text[], me text, at bigint) RETURNS text[]
LANGUAGE plpgsql AS $$
BEGIN
	RETURN ARRAY(SELECT e FROM unnest(holdfast_alive(list, '', at)) WITH ORDINALITY u(e, i) WHERE holdfast_entry_owner(e) <> me ORDER BY i);
END $$;

-- Returns for how many µs a free lock is reserved for the first n waiters of the queue. Those that have missed a turn are
-- at its head, and get longer.
CREATE OR REPLACE FUNCTION holdfast_turns(line text[], n int) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	TURN_US      CONSTANT int := 300 * 1000;
	LONG_TURN_US CONSTANT int := 2 * 1000000;

	slow_waiters int := 0;
BEGIN
	WHILE slow_waiters < n AND holdfast_entry_missed_turn(line[slow_waiters + 1]) LOOP
		slow_waiters := slow_waiters + 1;
	END LOOP;
	RETURN slow_waiters * LONG_TURN_US::bigint + (n - slow_waiters) * TURN_US;
END $$;

-- Reports whether a permit is left for a request after each waiter ahead of it has got one.
--
-- line    the queue
-- front   how many waiters are ahead of the request
-- inside  how many permits are taken
-- most    the request's number of permits
CREATE OR REPLACE FUNCTION holdfast_fits(line text[], front int, inside bigint, most bigint) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
	ahead       ALIAS FOR front;
	holders     ALIAS FOR inside;
	max_holders ALIAS FOR most;
BEGIN
	-- Exclusion: a shared lock has no more holders than the request allows.
	IF holders + ahead >= max_holders THEN
		RETURN false;
	END IF;
	IF ahead = 0 THEN
		RETURN true;
	END IF;
	-- A waiter that allows fewer holders, or wants an exclusive lock, would starve if others could pass it.
	RETURN NOT EXISTS (SELECT FROM unnest(line[:ahead]) e WHERE holdfast_limit(e) < max_holders);
END $$;

-- Notifies the waiter of entry if it listens, and if there is room for it while inside permits are taken. Others are
-- not notified, since the server commits transactions that notify one at a time.
CREATE OR REPLACE FUNCTION holdfast_notify(entry text, inside bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	holders ALIAS FOR inside;
BEGIN
	IF holdfast_entry_listens(entry) AND (holders = 0 OR holders < holdfast_limit(entry)) THEN
		PERFORM pg_notify('holdfast', holdfast_entry_owner(entry));
	END IF;
END $$;


-- 4. Rows and transactions

-- Decides whether this transaction has to survive a crash, whatever the server's default is. A position in the queue need
-- not, nor a release, without which the lease expires. If several calls share a transaction, one that needs it decides.
CREATE OR REPLACE FUNCTION holdfast_survives(needed boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF needed THEN
		PERFORM set_config('holdfast.survives', 'yes', true);
		-- Exclusion: a lease that a crash or a failover forgets would be granted again while its holder works.
		IF current_setting('synchronous_commit') IN ('off', 'local') THEN
			PERFORM set_config('synchronous_commit', 'on', true);
		END IF;
		RETURN;
	END IF;
	IF current_setting('holdfast.survives', true) IS DISTINCT FROM 'yes' THEN
		PERFORM set_config('synchronous_commit', 'off', true);
	END IF;
END $$;

-- Deletes the rows on one random page that have been free for an hour. It is called for each new row, so dead rows stay a
-- small part of the table, and no cleanup job has to run.
CREATE OR REPLACE FUNCTION holdfast_sweep(at bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	FREE_ROW_KEPT_US CONSTANT bigint := 3600 * 1000000::bigint;

	page bigint := floor(random() * pg_relation_size('holdfast') / current_setting('block_size')::int);
BEGIN
	DELETE FROM holdfast WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM holdfast
		WHERE ctid >= format('(%s,0)', page)::tid AND ctid < format('(%s,0)', page + 1)::tid
			-- Token order: the highest token is forgotten only once the clock alone gives higher ones.
			AND greatest(token, expires) < at - FREE_ROW_KEPT_US
		FOR UPDATE SKIP LOCKED));
END $$;

-- Locks the row of a lock and returns it. It creates the row if there is none.
CREATE OR REPLACE FUNCTION holdfast_lock(key text) RETURNS holdfast
LANGUAGE plpgsql AS $$
DECLARE
	r holdfast;
BEGIN
	LOOP
		-- Exclusion: this waits for any other transaction that changes the lock, and returns what that has committed.
		SELECT * INTO r FROM holdfast t WHERE t.name = key FOR NO KEY UPDATE;
		IF FOUND THEN
			RETURN r;
		END IF;
		PERFORM holdfast_sweep(holdfast_now());
		INSERT INTO holdfast (name, expires) VALUES (key, holdfast_now()) ON CONFLICT DO NOTHING;
	END LOOP;
END $$;

-- Adds a row with the name key, which may be swept after a minute. Its own sweep may delete the row of a free lock that
-- the caller has locked.
CREATE OR REPLACE FUNCTION holdfast_note(key text, at bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	FREE_ROW_KEPT_US CONSTANT bigint := 3600 * 1000000::bigint;
	NOTE_KEPT_US     CONSTANT int := 60 * 1000000;
BEGIN
	PERFORM holdfast_sweep(at);
	INSERT INTO holdfast (name, expires) VALUES (key, at + NOTE_KEPT_US - FREE_ROW_KEPT_US) ON CONFLICT DO NOTHING;
END $$;

-- Removes me from the queue, and leaves its tombstone. One entry in the column gone stands for all tombstones, so the
-- lock's row does not grow with their number.
CREATE OR REPLACE FUNCTION holdfast_retire(key text, me text, at bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	ANY_OWNER CONSTANT text := repeat('*', 22);
BEGIN
	PERFORM holdfast_note(key || '{gone}' || me, at);
	PERFORM holdfast_lock(key); -- The note may have swept the row.
	UPDATE holdfast t SET
		line = holdfast_without(t.line, me, at),
		gone = holdfast_without(t.gone, ANY_OWNER, at) || holdfast_gone_entry(ANY_OWNER, at, forced => false)
	WHERE t.name = key;
END $$;

-- Describes the fenced transaction that blocks a lock, for a person. holder is the label of the last lease. Package
-- sqlfence marks such a transaction with an advisory lock, since pg_locks shows no row locks.
CREATE OR REPLACE FUNCTION holdfast_blocker(key text, holder text) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
	RETURN concat('an open transaction', ' of ' || nullif(holder, ''), (
		SELECT ' (end it with SELECT pg_terminate_backend(' || min(pid) || '))' FROM pg_locks
		WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
			AND (classid::bigint << 32 | objid::bigint) = hashtextextended(key, 'holdfast'::regclass::oid::bigint)));
END $$;


-- 5. The count of permits

-- Returns the column owner for a lock with that many permits, which may include expired ones. Permits count only while
-- the lock's row has such an owner.
--
-- Exclusion: to a release without permits, a shared lock looks like an exclusive lease. Its row has an owner of the usual
-- 22 characters, and the expiry, label and trace of the permit that ends last.
CREATE OR REPLACE FUNCTION holdfast_shared_owner(permits bigint) RETURNS text
LANGUAGE sql AS $$ SELECT CASE WHEN permits > 0 THEN 'shared:' || lpad(permits::text, 15, '0') ELSE '' END $$;

-- Returns the number of permits in the column owner, or 0 if the lock is not shared.
CREATE OR REPLACE FUNCTION holdfast_permits(owner text) RETURNS bigint
LANGUAGE sql AS $$ SELECT CASE WHEN left(owner, 7) = 'shared:' THEN substr(owner, 8)::bigint ELSE 0 END $$;

-- Deletes the permits that have expired by at, and describes the others. The caller has locked the lock's row.
--
-- permits          their number
-- soonest, latest  their first and last expiry, or at if there are none
-- who, span        the label and trace of the one that ends last
--
-- Only a plain index scan marks the index entries of deleted permits as dead, so bitmap scans are off.
CREATE OR REPLACE FUNCTION holdfast_tally(key text, at bigint, OUT permits bigint, OUT soonest bigint, OUT latest bigint, OUT who text, OUT span text)
LANGUAGE plpgsql SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	last_label ALIAS FOR who;
	last_trace ALIAS FOR span;
BEGIN
	-- Exclusion: a permit that no longer counts is deleted, so it cannot be renewed.
	DELETE FROM holdfast p WHERE p.name > key || '{permit}' AND p.name < key || '{permit~' AND p.expires <= at;

	SELECT count(*) OVER (), min(p.expires) OVER (), p.expires, p.label, p.trace INTO permits, soonest, latest, last_label, last_trace
	FROM holdfast p WHERE p.name > key || '{permit}' AND p.name < key || '{permit~' ORDER BY p.expires DESC LIMIT 1;
	IF NOT FOUND THEN
		permits := 0;
		soonest := at;
		latest := at;
		last_label := '';
		last_trace := '';
	END IF;
END $$;


-- 6. Acquiring and waiting

-- Grants an exclusive lease or a permit if it is the owner's turn. Otherwise it gives the owner a position in the queue.
-- A waiter repeats this request until it has the lock.
--
-- ttl                 the length of the lease, in µs
-- lowest              the floor: the lowest token that the caller accepts
-- my_label, my_trace  what others see of the caller
-- queue               whether the caller wants a position in the queue
-- listens             whether it listens for notifications
-- most                how many holders may share the lock, or 0 for an exclusive lease
--
-- The column said has the reply. Each comes with at, the server's time, and mark, the highest token before this request.
--
-- granted  tok is the token. waits says whether the queue of an exclusive lease has entries.
-- held     The lock has no room, or it is another's turn. wait is the µs until that may change, and waits says whether
--          the owner has a position. who and span are the holder's label and trace, and tok is an exclusive holder's token.
-- rests    The lock is in a cool-down. The columns are as for held, and kept is the cached result, if there is one.
-- gone     The owner has given up, or its lease was broken.
-- ahead    The floor is too far ahead of the clock.
CREATE OR REPLACE FUNCTION holdfast_request(key text, me text, ttl bigint, lowest bigint, my_label text, my_trace text, queue boolean, listens boolean, most bigint,
	OUT said text, OUT at bigint, OUT mark bigint, OUT tok bigint, OUT wait bigint, OUT waits boolean, OUT who text, OUT span text, OUT kept text)
LANGUAGE plpgsql AS $$
DECLARE
	min_token     ALIAS FOR lowest;
	max_holders   ALIAS FOR most;
	reply         ALIAS FOR said;
	highest_token ALIAS FOR mark;
	lease_token   ALIAS FOR tok;
	retry_in      ALIAS FOR wait;
	has_waiters   ALIAS FOR waits; -- It has this meaning in a grant,
	is_queued     ALIAS FOR waits; -- and this one in a refusal.
	holder_label  ALIAS FOR who;
	holder_trace  ALIAS FOR span;
	cached_result ALIAS FOR kept;

	TOKENS_PER_GRANT   CONSTANT int := 64; -- A process uses the further ones when it hands a lease from one call to the next.
	MAX_TOKEN_LEAD_US  CONSTANT bigint := 3600 * 1000000::bigint;
	MAX_QUEUE_LENGTH   CONSTANT int := 64; -- Further callers poll.
	WAITER_ALIVE_US    CONSTANT int := 2 * 1000000;
	MAX_SHARED_WAIT_US CONSTANT int := 500 * 1000;
	FENCED_RETRY_US    CONSTANT int := 100 * 1000;

	r               holdfast;
	wants_permit    boolean := max_holders > 0;
	only_reads      boolean;
	is_free         boolean;
	holders         bigint;   -- how many permits are taken
	permit_token    bigint;
	ahead           int := 0; -- how many waiters are ahead of the owner
	has_free_permit boolean;
	is_admitted     boolean;
	silent_for      bigint;   -- for how many µs a waiter need not ask again
	passed          text[];   -- the entries of the waiters that have missed their turns
BEGIN
	-- Step 1: Lock the row, unless another holds the lock and this request can neither queue nor share it.
	SELECT * INTO r FROM holdfast t WHERE t.name = key;
	at := holdfast_now();
	only_reads := r.owner NOT IN ('', me) AND r.expires > at
		AND NOT (queue AND r.value = '')
		AND NOT (wants_permit AND holdfast_permits(r.owner) > 0);
	-- Exclusion: every write below relies on a row and a time that were read under the row lock.
	IF only_reads IS NOT TRUE THEN
		r := holdfast_lock(key);
		at := holdfast_now();
	END IF;

	highest_token := r.token;
	lease_token := 0;
	retry_in := 0;
	is_queued := false;
	holder_label := '';
	holder_trace := '';
	cached_result := '';

	-- Step 2: Reject requests that must not be granted.
	-- Token order: a token's lead is limited, since after a data loss tokens rise only once the clock has passed it.
	IF min_token > at + MAX_TOKEN_LEAD_US THEN
		reply := 'ahead';
		RETURN;
	END IF;
	-- A late request of an owner that has given up, or was broken, would take a lock that nobody releases.
	IF r.gone <> '{}' THEN
		r.gone := holdfast_alive(r.gone, me, at);
		IF holdfast_front(r.gone, me) < cardinality(r.gone) OR EXISTS (SELECT FROM holdfast t WHERE t.name = key || '{gone}' || me) THEN
			reply := 'gone';
			RETURN;
		END IF;
	END IF;

	-- Step 3: Return the lease that an earlier copy of this request was granted. The row is written in any case, so that the
	-- commit waits for a standby that may lack the first copy.
	is_free := r.owner = '' OR r.expires <= at;
	holders := CASE WHEN is_free THEN 0 ELSE holdfast_permits(r.owner) END;
	-- Exclusion: only the same owner gets a lease again. It is neither revived nor shortened.
	IF r.owner = me AND NOT is_free THEN
		UPDATE holdfast t SET expires = greatest(r.expires, at + ttl), gone = r.gone WHERE t.name = key;
		PERFORM holdfast_survives(true);
		reply := 'granted';
		lease_token := r.token;
		has_waiters := NOT wants_permit AND r.line <> '{}';
		RETURN;
	END IF;
	-- Exclusion: the same holds for a permit, and the lock's row lasts at least as long.
	IF wants_permit AND holders > 0 THEN
		UPDATE holdfast p SET expires = greatest(p.expires, at + ttl) WHERE p.name = key || '{permit}' || me AND p.expires > at
		RETURNING p.token INTO permit_token;
	END IF;
	IF permit_token IS NOT NULL THEN
		IF at + ttl > r.expires THEN
			r.expires := at + ttl;
			r.label := my_label;
			r.trace := my_trace;
		END IF;
		UPDATE holdfast t SET expires = r.expires, label = r.label, trace = r.trace, gone = r.gone WHERE t.name = key;
		PERFORM holdfast_survives(true);
		reply := 'granted';
		lease_token := permit_token;
		RETURN;
	END IF;

	-- Step 4: Find the owner's position. A waiter that comes back after it has missed its turn was slow, and goes first.
	IF r.line <> '{}' THEN
		r.line := holdfast_alive(r.line, me, at);
		ahead := holdfast_front(r.line, me);
	END IF;
	IF queue AND ahead = cardinality(r.line) THEN
		PERFORM FROM holdfast t WHERE t.name = key || '{passed}' || me;
		IF FOUND THEN
			r.line := holdfast_waiter_entry(me, at, max_holders, my_trace, my_label, listens, missed_turn => true) || r.line;
			ahead := 0;
		END IF;
	END IF;

	-- Step 5: Decide whether the owner is admitted.
	retry_in := r.expires - at;
	IF is_free THEN
		-- The turns count from the end of the last lease, which lies in the future only if the clock was set back.
		retry_in := least(retry_in, 0) + holdfast_turns(r.line, ahead);
	ELSIF wants_permit AND holders > 0 AND holders + ahead >= max_holders THEN
		-- The lock seems full, but its count may include expired permits.
		SELECT permits, soonest - at INTO holders, retry_in FROM holdfast_tally(key, at);
		r.owner := holdfast_shared_owner(holders);
	END IF;
	-- Exclusion: no permit is granted beside an exclusive lease, or during a cool-down.
	has_free_permit := wants_permit AND (is_free OR holders > 0) AND holdfast_fits(r.line, ahead, holders, max_holders);
	-- Exclusion: retry_in is positive while any lease or permit lasts, and only an admitted request reaches step 7.
	is_admitted := has_free_permit OR retry_in <= 0;
	IF is_admitted THEN
		-- Exclusion: this finds nothing while a fenced transaction that relied on the last lease has the row FOR KEY SHARE.
		PERFORM FROM holdfast t WHERE t.name = key FOR UPDATE SKIP LOCKED;
		IF NOT FOUND THEN
			is_admitted := false;
			retry_in := FENCED_RETRY_US;
			holder_label := holdfast_blocker(key, r.label);
			holder_trace := r.trace;
		END IF;
	END IF;

	-- Step 6: Refuse the owner, and queue it.
	IF is_admitted IS NOT TRUE THEN
		reply := CASE WHEN r.owner = 'rest' AND NOT is_free THEN 'rests' ELSE 'held' END;
		IF NOT is_free THEN
			holder_label := r.label;
			holder_trace := r.trace;
			cached_result := r.value;
			lease_token := CASE WHEN reply = 'held' AND holders = 0 THEN r.token ELSE 0 END;
		END IF;
		is_queued := queue AND cached_result = '' AND ahead < MAX_QUEUE_LENGTH;
		IF is_queued THEN
			-- A shared lock may never be free, so a dead waiter would never miss its turn. Its entry expires early instead.
			silent_for := CASE WHEN reply = 'held' AND (wants_permit OR holders > 0) THEN least(retry_in, MAX_SHARED_WAIT_US) ELSE retry_in END;
			r.line[ahead + 1] := holdfast_waiter_entry(me, at + silent_for + WAITER_ALIVE_US, max_holders, my_trace, my_label, listens,
				missed_turn => holdfast_entry_missed_turn(r.line[ahead + 1]));
			UPDATE holdfast t SET owner = r.owner, line = r.line, gone = r.gone WHERE t.name = key;
		END IF;
		PERFORM holdfast_survives(false);
		RETURN;
	END IF;

	-- Step 7: Leave the queue, and grant the lease. The waiters ahead stay if there are permits for them too.
	IF has_free_permit THEN
		r.line := r.line[:ahead] || r.line[ahead + 2:];
	ELSE
		passed := r.line[:ahead];
		r.line := r.line[ahead + 2:];
	END IF;
	-- Token order: the token is above all those of the last grant, even if the clock was set back.
	lease_token := greatest(at, r.token + TOKENS_PER_GRANT, min_token);
	IF wants_permit THEN
		-- Exclusion: permits from before the lock was broken must not count again, so they are deleted whatever their expiry.
		IF is_free THEN
			PERFORM holdfast_tally(key, at => 9223372036854775807);
		END IF;
		INSERT INTO holdfast (name, token, expires, label, trace) VALUES (key || '{permit}' || me, lease_token, at + ttl, my_label, my_trace)
		ON CONFLICT (name) DO UPDATE SET token = excluded.token, expires = excluded.expires;
		r.owner := holdfast_shared_owner(holders + 1);
		r.token := lease_token + 1; -- Token order: a permit's token neither passes a fence nor breaks the whole lock.
		IF r.line <> '{}' THEN
			PERFORM holdfast_notify(r.line[1], holders + 1);
		END IF;
	ELSE
		r.owner := me;
		r.token := lease_token;
		has_waiters := r.line <> '{}';
	END IF;
	-- Exclusion: a short permit does not shorten the time for which the lock is taken.
	IF is_free OR at + ttl > r.expires THEN
		r.expires := at + ttl;
		r.label := my_label;
		r.trace := my_trace;
	END IF;
	UPDATE holdfast t SET owner = r.owner, token = r.token, expires = r.expires, label = r.label, trace = r.trace, value = '',
		line = r.line, gone = r.gone
	WHERE t.name = key;
	IF passed <> '{}' THEN
		PERFORM holdfast_note(key || '{passed}' || holdfast_entry_owner(e), at) FROM unnest(passed) e;
	END IF;
	PERFORM holdfast_survives(true);
	reply := 'granted';
END $$;

-- Finds the waiters that should repeat their requests. A process polls this for all its waiters at once. It neither writes
-- nor locks, and only holdfast_request decides who gets a lock.
--
-- keys, owners  the lock and the owner of each waiter
--
-- called  the owners that are due, separated by spaces. Each is followed by 0, or in a cool-down by the time at which
--         that ends, so that the process wakes a waiter only once for it.
-- pause   the µs until the next poll
CREATE OR REPLACE FUNCTION holdfast_due(keys text[], owners text[], OUT called text, OUT pause bigint)
LANGUAGE plpgsql AS $$
DECLARE
	TURN_US          CONSTANT int := 300 * 1000;
	ENTRY_REFRESH_US CONSTANT int := 1800 * 1000;
	MIN_PAUSE_US     CONSTANT int := 2 * 1000;
	MAX_PAUSE_US     CONSTANT int := 100 * 1000;

	at bigint := holdfast_now();
BEGIN
	WITH locks AS MATERIALIZED (
		SELECT name, owner, token, expires, queue,
			CASE WHEN expires > at THEN holdfast_permits(owner) ELSE 0 END AS holders,
			ARRAY(SELECT holdfast_entry_owner(e) FROM unnest(queue) WITH ORDINALITY u(e, i) ORDER BY i) AS waiters
		FROM holdfast, holdfast_alive(line, '', at) queue
		WHERE name = ANY (keys))
	SELECT
		coalesce(string_agg(w.me || CASE WHEN t.owner = 'rest' AND t.expires > at THEN t.expires ELSE 0 END, ' ') FILTER (WHERE CASE
			-- The lock is in a cool-down, or it is free and the clock was set back.
			WHEN t.owner IN ('', 'rest') AND t.expires > at THEN true
			-- The waiter's entry is missing, or about to expire.
			WHEN coalesce(holdfast_entry_until(t.queue[ahead + 1]), 0) < at + ENTRY_REFRESH_US THEN true
			-- The lock has an exclusive holder.
			WHEN t.expires > at AND t.holders = 0 THEN false
			-- The turns of all waiters ahead are over. The first comparison only saves most calls of the function.
			WHEN t.expires + TURN_US * ahead <= at AND t.expires + holdfast_turns(t.queue, ahead) <= at THEN true
			-- Any other waiter is due only if it wants a permit, and one is left for it.
			ELSE holdfast_entry_shared(t.queue[ahead + 1]) AND holdfast_fits(t.queue, ahead, t.holders, holdfast_limit(t.queue[ahead + 1]))
		END), ''),
		-- A token is the time of its grant. A young lease may soon be released, and a waiter far back has time.
		coalesce(min(least(MAX_PAUSE_US, greatest(MIN_PAUSE_US, (at - t.token) / 4) * (ahead + 1))), MAX_PAUSE_US)
	INTO called, pause
	FROM unnest(keys, owners) w(key, me) JOIN locks t ON t.name = w.key,
		coalesce(array_position(t.waiters, w.me) - 1, cardinality(t.waiters)) ahead;
END $$;


-- 7. Renewing, releasing and breaking a permit

-- Extends a permit to at least ttl µs from now. It never creates one.
--
-- renewed              tok is the permit's token, and waits is false.
-- gone, taken, forced  These are as for holdfast_renew.
CREATE OR REPLACE FUNCTION holdfast_renew_permit(key text, me text, ttl bigint, OUT said text, OUT tok bigint, OUT waits boolean)
LANGUAGE plpgsql AS $$
DECLARE
	reply       ALIAS FOR said;
	lease_token ALIAS FOR tok;
	has_waiters ALIAS FOR waits;

	r      holdfast := holdfast_lock(key);
	at     bigint := holdfast_now();
	permit holdfast;
BEGIN
	-- Step 1: Extend the permit, or let holdfast_renew find out why it is lost.
	-- Exclusion: a permit is not revived after it has expired or its lock was broken, since another holder may have it by now.
	UPDATE holdfast p SET expires = greatest(p.expires, at + ttl)
	WHERE p.name = key || '{permit}' || me AND p.expires > at AND holdfast_permits(r.owner) > 0
	RETURNING * INTO permit;
	IF NOT FOUND THEN
		SELECT * INTO reply, lease_token, has_waiters FROM holdfast_renew(key, me, ttl, 0);
		RETURN;
	END IF;

	-- Step 2: Extend the lock's row.
	-- Exclusion: an exclusive request looks only at that row, so it must last as long as each permit.
	UPDATE holdfast t SET expires = permit.expires, label = permit.label, trace = permit.trace
	WHERE t.name = key AND t.expires < permit.expires;
	PERFORM holdfast_survives(true);
	reply := 'renewed';
	lease_token := permit.token;
	has_waiters := false;
END $$;

-- Ends a permit, or the wait for one. With bury it also leaves a tombstone.
--
-- released  The owner had a permit.
-- gone      It had none, or that had expired.
CREATE OR REPLACE FUNCTION holdfast_release_permit(key text, me text, bury boolean, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	leaves_tombstone ALIAS FOR bury;
	reply            ALIAS FOR said;

	r              holdfast := holdfast_lock(key);
	at             bigint := holdfast_now();
	holders        bigint := holdfast_permits(r.owner);
	permit_expires bigint;
BEGIN
	-- Step 1: Delete the permit.
	DELETE FROM holdfast p WHERE p.name = key || '{permit}' || me RETURNING p.expires INTO permit_expires;
	reply := 'gone';

	-- Step 2: Free it in the lock's row, and notify the first waiter.
	-- Exclusion: only a permit that still counts lowers the count.
	IF holders > 0 AND permit_expires > at THEN
		reply := 'released';
		holders := holders - 1;
		IF permit_expires >= r.expires THEN -- The row must now describe the last of the others.
			SELECT permits, latest, who, span INTO holders, r.expires, r.label, r.trace FROM holdfast_tally(key, at);
		END IF;
		UPDATE holdfast t SET owner = holdfast_shared_owner(holders), expires = r.expires, label = r.label, trace = r.trace WHERE t.name = key;
		PERFORM holdfast_notify(r.line[1], holders);
	END IF;

	-- Step 3: Refuse the owner's late requests.
	IF leaves_tombstone THEN
		PERFORM holdfast_retire(key, me, at);
	END IF;
	PERFORM holdfast_survives(false);
END $$;

-- Takes away the permit that has the token tok, for an operator.
--
-- broken  The permit has ended, and its holder's next renewal says so.
-- gone    No permit that counts has this token.
CREATE OR REPLACE FUNCTION holdfast_break_permit(key text, tok bigint, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	seen_token ALIAS FOR tok;
	reply      ALIAS FOR said;

	holder text;
BEGIN
	-- Step 1: Find the holder, with which the name of the permit's row ends.
	-- Exclusion: only the permit that the operator has seen is ended.
	holder := (SELECT right(p.name, 22) FROM holdfast p WHERE p.name > key || '{permit}' AND p.name < key || '{permit~' AND p.token = seen_token);
	IF holder IS NULL THEN
		reply := 'gone';
		RETURN;
	END IF;

	-- Step 2: Release the permit in its holder's name, and record why.
	PERFORM holdfast_survives(true);
	reply := holdfast_release_permit(key, holder, bury => false);
	IF reply <> 'released' THEN
		RETURN;
	END IF;
	UPDATE holdfast t SET gone = holdfast_alive(t.gone, '', holdfast_now()) || holdfast_gone_entry(holder, holdfast_now(), forced => true)
	WHERE t.name = key;
	reply := 'broken';
END $$;


-- 8. Saved values
--
-- No other part depends on this one, and the schema of a release without saved values leaves it intact.

CREATE TABLE IF NOT EXISTS holdfast_saved (
	name    text COLLATE "C" PRIMARY KEY,
	token   bigint NOT NULL, -- The version is (token, count).
	count   bigint NOT NULL,
	expires bigint NOT NULL, -- The value ends here,
	forget  bigint NOT NULL, -- and the version here.
	value   text   NOT NULL  -- It is '' after a deletion.
);

-- Stores a value if me holds the lock and the version is newer than the stored one.
--
-- node                  whether this server is a node of a Redlock, on which an empty me skips the check of the holder
-- new_token, new_count  the version
-- keep                  for how many µs the value lasts
-- linger                for how many µs more its version lasts
-- val                   the value, or '' to delete it
--
-- saved  tok and cnt are the version that is stored afterwards, which may be a newer one than the caller's.
-- gone   The lock is free.
-- taken  Another owner has the lock.
CREATE OR REPLACE FUNCTION holdfast_save(key text, me text, node boolean, new_token bigint, new_count bigint, keep bigint, linger bigint, val text,
	OUT said text, OUT tok bigint, OUT cnt bigint)
LANGUAGE plpgsql AS $$
DECLARE
	new_value    ALIAS FOR val;
	reply        ALIAS FOR said;
	stored_token ALIAS FOR tok;
	stored_count ALIAS FOR cnt;

	r    holdfast;
	at   bigint;
	page bigint := floor(random() * pg_relation_size('holdfast_saved') / current_setting('block_size')::int);
BEGIN
	-- Step 1: Refuse a caller that does not hold the lock.
	-- Exclusion: the row lock delays the next grant until this write is committed, so the next holder loads it.
	SELECT * INTO r FROM holdfast h WHERE h.name = key FOR SHARE;
	at := holdfast_now();
	reply := CASE
		WHEN node AND me = '' THEN 'saved'
		WHEN (r.owner <> '' AND r.expires > at) IS NOT TRUE THEN 'gone'
		WHEN r.owner = me THEN 'saved'
		ELSE 'taken' END;
	PERFORM holdfast_survives(reply = 'saved');
	IF reply <> 'saved' THEN
		stored_token := 0;
		stored_count := 0;
		RETURN;
	END IF;

	-- Step 2: Store the value.
	INSERT INTO holdfast_saved AS s (name, token, count, expires, forget, value)
	VALUES (key, new_token, new_count, at + keep, at + keep + linger, new_value)
	ON CONFLICT (name) DO UPDATE SET token = new_token, count = new_count, expires = excluded.expires, value = new_value,
		forget = greatest(excluded.forget, CASE WHEN node THEN s.forget END)
	-- Token order: a late copy of an older write does not replace a newer one.
	WHERE (new_token, new_count) > (s.token, s.count) OR s.forget <= at;
	SELECT s.token, s.count INTO stored_token, stored_count FROM holdfast_saved s WHERE s.name = key;

	-- Step 3: Sweep one random page, so that no cleanup job has to run.
	DELETE FROM holdfast_saved WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM holdfast_saved
		WHERE ctid >= format('(%s,0)', page)::tid AND ctid < format('(%s,0)', page + 1)::tid AND forget <= at
		FOR UPDATE SKIP LOCKED));
END $$;

-- Returns the row of a lock's saved value, if it has one.
CREATE OR REPLACE FUNCTION holdfast_load(key text) RETURNS SETOF holdfast_saved
LANGUAGE plpgsql AS $$
BEGIN
	-- A standby or a demoted primary may lack the newest write, so a load fails there as a write would.
	IF current_setting('transaction_read_only')::boolean THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'holdfast loads saved values only from a writable primary';
	END IF;
	RETURN QUERY SELECT * FROM holdfast_saved s WHERE s.name = key;
END $$;


-- 9. The operations that every release has

-- The versions of a32893e did without the functions for permits. If they are installed, each role that may call one of them
-- is granted what that operation needs from now on. Nothing is revoked.
DO $$
DECLARE
	home    oid := (SELECT pronamespace FROM pg_proc WHERE oid = 'holdfast_now()'::regprocedure);
	missing record;
BEGIN
	PERFORM FROM pg_proc WHERE pronamespace = home AND proname = 'holdfast_acquire' AND prosrc NOT LIKE '%holdfast_request%';
	IF NOT FOUND THEN
		RETURN;
	END IF;
	FOR missing IN
		SELECT DISTINCT callee.oid::regprocedure AS callee, CASE WHEN grantee = 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
		FROM (VALUES
			('acquire', '{request, permits, shared_owner, turns, fits, limit, tally, blocker, notify, note}'::text[]),
			('called', '{due, permits, turns, fits, limit}'),
			('renew', '{renew_permit, permits}'),
			('release', '{release_permit, permits, shared_owner, limit, tally, notify, retire, note, without}'),
			('break', '{break_permit, release_permit, permits, shared_owner, limit, tally, notify}')) operation(name, needs)
		JOIN pg_proc caller ON caller.pronamespace = home AND caller.proname = 'holdfast_' || operation.name
		JOIN pg_proc callee ON callee.pronamespace = home AND callee.proname IN (SELECT 'holdfast_' || unnest(operation.needs)),
		aclexplode(coalesce(caller.proacl, acldefault('f', caller.proowner)))
		WHERE callee.proacl IS NOT NULL -- Otherwise it has the default, which is EXECUTE for PUBLIC.
	LOOP
		EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', missing.callee, missing.role);
	END LOOP;
END $$;

-- Requests an exclusive lease. The arguments and replies are those of holdfast_request. The store looks for that name in
-- this function's text to see whether the database is migrated.
CREATE OR REPLACE FUNCTION holdfast_acquire(key text, me text, ttl bigint, lowest bigint, my_label text, my_trace text, queue boolean, listens boolean,
	OUT said text, OUT at bigint, OUT mark bigint, OUT tok bigint, OUT wait bigint, OUT waits boolean, OUT who text, OUT span text, OUT kept text)
LANGUAGE plpgsql AS $$
DECLARE
	min_token ALIAS FOR lowest;

	TOKENS_PER_GRANT  CONSTANT int := 64;
	MAX_TOKEN_LEAD_US CONSTANT bigint := 3600 * 1000000::bigint;
BEGIN
	-- Step 1: Grant a lock that was released, and has no waiters or tombstones. Step 2 would take twice as long for that.
	UPDATE holdfast t SET owner = me, expires = free.now + ttl, label = my_label, trace = my_trace, value = '',
		-- Token order: the token is above all those of the last grant, even if the clock was set back.
		token = greatest(free.now, free.token + TOKENS_PER_GRANT, min_token)
	FROM (
		-- Exclusion: the row has no owner, and no other request or fenced transaction has locked it.
		SELECT token, holdfast_now() AS now FROM holdfast
		WHERE name = key AND owner = '' AND line = '{}' AND gone = '{}' FOR UPDATE SKIP LOCKED) free
	-- Token order: the floor has the same limit as in holdfast_request.
	WHERE t.name = key AND min_token <= free.now + MAX_TOKEN_LEAD_US
	RETURNING 'granted', free.now, free.token, t.token, 0, false, '', '', '' INTO said, at, mark, tok, wait, waits, who, span, kept;
	IF FOUND THEN
		PERFORM holdfast_survives(true);
		RETURN;
	END IF;

	-- Step 2: Pass on every other request.
	SELECT * INTO said, at, mark, tok, wait, waits, who, span, kept
	FROM holdfast_request(key, me, ttl, min_token, my_label, my_trace, queue, listens, most => 0);
END $$;

-- Has the arguments and results of holdfast_due, under the name that every release knows.
CREATE OR REPLACE FUNCTION holdfast_called(keys text[], owners text[], OUT called text, OUT pause bigint)
LANGUAGE plpgsql AS $$
BEGIN
	SELECT * INTO called, pause FROM holdfast_due(keys, owners);
END $$;

-- Extends a lease to at least ttl µs from now, and raises its token to at least lowest. It never creates a lease.
--
-- renewed  tok is the token, and waits says whether the queue has a live waiter.
-- gone     The lease has ended, and the lock is free.
-- taken    Another owner has the lock, or it is in a cool-down.
-- forced   An operator has broken the lease.
-- ahead    lowest is too far ahead of the clock.
CREATE OR REPLACE FUNCTION holdfast_renew(key text, me text, ttl bigint, lowest bigint, OUT said text, OUT tok bigint, OUT waits boolean)
LANGUAGE plpgsql AS $$
DECLARE
	min_token   ALIAS FOR lowest;
	reply       ALIAS FOR said;
	lease_token ALIAS FOR tok;
	has_waiters ALIAS FOR waits;

	MAX_TOKEN_LEAD_US CONSTANT bigint := 3600 * 1000000::bigint;

	at bigint := holdfast_now();
	r  holdfast;
BEGIN
	-- Step 1: Reject a token that is too far ahead, unless the row has it already because the clock was set back.
	-- Token order: a token's lead has the same limit as in holdfast_request.
	IF min_token > at + MAX_TOKEN_LEAD_US THEN
		PERFORM FROM holdfast t WHERE t.name = key AND t.token >= min_token;
		IF NOT FOUND THEN
			reply := 'ahead';
			lease_token := 0;
			has_waiters := false;
			RETURN;
		END IF;
	END IF;

	-- Step 2: Extend the lease.
	-- Exclusion: only its owner extends a lease, and only if that had not expired when the request arrived. It never shortens.
	-- Token order: the token never falls.
	UPDATE holdfast t SET expires = greatest(t.expires, at + ttl), token = greatest(t.token, min_token)
	WHERE t.name = key AND t.owner = me AND t.expires > at
	RETURNING t.token, t.line <> '{}' AND holdfast_alive(t.line, '', at) <> '{}' INTO lease_token, has_waiters;
	IF FOUND THEN
		PERFORM holdfast_survives(true);
		reply := 'renewed';
		RETURN;
	END IF;

	-- Step 3: Find out why it is lost.
	SELECT * INTO r FROM holdfast t WHERE t.name = key;
	reply := CASE
		WHEN EXISTS (SELECT FROM unnest(r.gone) e WHERE holdfast_entry_owner(e) = me AND holdfast_entry_forced(e)) THEN 'forced'
		WHEN r.owner NOT IN ('', me) AND r.expires > at THEN 'taken'
		ELSE 'gone' END;
	lease_token := 0;
	has_waiters := false;
	PERFORM holdfast_survives(false);
END $$;

-- Ends a lease, or the wait for one.
--
-- bury  whether to leave a tombstone, since a request of this owner may still be on its way
-- rest  the cool-down in µs, for which the lock stays taken
-- val   the cached result that requests get during the cool-down, or ''
--
-- released  The owner had the lease.
-- gone      It had none, and the lock is free.
-- taken     Another owner has the lock, or it is in a cool-down.
CREATE OR REPLACE FUNCTION holdfast_release(key text, me text, bury boolean, rest bigint, val text, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	leaves_tombstone ALIAS FOR bury;
	cool_down        ALIAS FOR rest;
	cached_result    ALIAS FOR val;
	reply            ALIAS FOR said;

	first_waiter text;
BEGIN
	-- Step 1: Lock the row, so that no late request is granted between steps 2 and 3.
	IF leaves_tombstone THEN
		PERFORM holdfast_lock(key);
	END IF;

	-- Step 2: End the lease, and notify the first waiter.
	UPDATE holdfast t SET expires = holdfast_now() + cool_down, trace = '', value = cached_result,
		owner = CASE WHEN cool_down > 0 THEN 'rest' ELSE '' END,
		label = CASE WHEN cool_down > 0 THEN t.label ELSE '' END,
		line = CASE WHEN cached_result = '' THEN t.line ELSE '{}' END -- The result is all that the waiters want.
	-- Exclusion: only its owner ends a lease.
	WHERE t.name = key AND t.owner = me AND t.expires > holdfast_now()
	RETURNING t.line[1] INTO first_waiter;
	IF FOUND THEN
		reply := 'released';
		IF cool_down = 0 AND holdfast_entry_listens(first_waiter) THEN
			PERFORM pg_notify('holdfast', holdfast_entry_owner(first_waiter));
		END IF;
	ELSIF EXISTS (SELECT FROM holdfast t WHERE t.name = key AND t.owner <> '' AND t.expires > holdfast_now()) THEN
		reply := 'taken';
	ELSE
		reply := 'gone';
	END IF;

	-- Step 3: Refuse the owner's late requests.
	IF leaves_tombstone THEN
		PERFORM holdfast_retire(key, me, holdfast_now());
	END IF;
	PERFORM holdfast_survives(cool_down > 0);
END $$;

-- Takes away the lease, the permit or the cool-down that the token tok belongs to, for an operator. The token in the row
-- of a shared lock ends all its permits.
--
-- broken  It has ended. Its holder works on until its next renewal.
-- gone    It had already ended.
CREATE OR REPLACE FUNCTION holdfast_break(key text, tok bigint, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	seen_token ALIAS FOR tok;
	reply      ALIAS FOR said;

	TOKENS_PER_GRANT CONSTANT int := 64;

	at bigint := holdfast_now();
BEGIN
	-- Step 1: Free the lock, and record that its holder was broken. Token order: the row keeps its token.
	UPDATE holdfast t SET owner = '', expires = at, label = '', trace = '', value = '',
		gone = CASE WHEN t.owner = 'rest' THEN t.gone ELSE holdfast_alive(t.gone, '', at) || holdfast_gone_entry(t.owner, at, forced => true) END
	WHERE t.name = key AND t.owner <> '' AND t.expires > at
		-- Exclusion: only the grant that the operator has seen is ended, and no later one.
		AND seen_token >= t.token AND seen_token < t.token + TOKENS_PER_GRANT;
	IF FOUND THEN
		reply := 'broken';
		RETURN;
	END IF;

	-- Step 2: Look for a permit with that token.
	reply := holdfast_break_permit(key, seen_token);
END $$;
