-- One row is one name: its holder, its mark and its line. Whatever changes a name locks this
-- row first, so READ COMMITTED is enough. Times are µs since 1970 by the server's clock.
--
-- Old and new processes run side by side: a function that gets other arguments or answers also gets
-- another name.
DO $$ BEGIN
	IF current_setting('server_encoding') <> 'UTF8' THEN -- drivers differ in how they convert, so one name would be two
		RAISE 'holdfast needs a database with the encoding UTF8, and this one has %', current_setting('server_encoding');
	END IF;
END $$;

CREATE TABLE IF NOT EXISTS holdfast (
	name    text COLLATE "C" PRIMARY KEY,
	owner   text   NOT NULL DEFAULT '',   -- 22 characters; '' if the name is free, 'rest' while it stays taken after its release
	token   bigint NOT NULL DEFAULT 0,    -- the highest that was granted
	expires bigint NOT NULL,              -- when the lease or the rest ends; since when the name is free
	label   text   NOT NULL DEFAULT '',   -- of the holder, as is trace
	trace   text   NOT NULL DEFAULT '',
	value   text   NOT NULL DEFAULT '',   -- what others are told during the rest
	line    text[] NOT NULL DEFAULT '{}', -- who waits, first come first: 22 characters of owner, 16 of until when it counts as alive, ! if it listens for notifications, its trace|label
	gone    text[] NOT NULL DEFAULT '{}'  -- owners whose requests are refused, in the same form, but the rest says 'forced' or nothing
);

CREATE OR REPLACE FUNCTION holdfast_now() RETURNS bigint
LANGUAGE sql AS $$ SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint $$;

-- Drops from a line, or from those gone, whose time is over. me stays. It is no SQL function, since
-- those are planned anew in each transaction; nor is the next one.
CREATE OR REPLACE FUNCTION holdfast_alive(list text[], me text, at bigint) RETURNS text[]
LANGUAGE plpgsql AS $$
BEGIN
	RETURN ARRAY(SELECT e FROM unnest(list) WITH ORDINALITY u(e, i) WHERE substr(e, 23, 16)::bigint > at OR left(e, 22) = me ORDER BY i);
END $$;

-- Counts who stands in front of me; all, if I am not in the line.
CREATE OR REPLACE FUNCTION holdfast_front(line text[], me text) RETURNS int
LANGUAGE plpgsql AS $$
BEGIN
	RETURN coalesce((SELECT i - 1 FROM unnest(line) WITH ORDINALITY u(e, i) WHERE left(e, 22) = me), cardinality(line));
END $$;

-- Says whether this transaction has to survive a crash, whatever the server's default is. A
-- place in the line need not, nor a release: without it the lease runs out. Of several calls that
-- share a transaction, one that needs it decides.
CREATE OR REPLACE FUNCTION holdfast_survives(needed boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF needed THEN
		PERFORM set_config('holdfast.survives', 'yes', true);
		IF current_setting('synchronous_commit') = 'off' THEN
			PERFORM set_config('synchronous_commit', 'on', true);
		END IF;
	ELSIF current_setting('holdfast.survives', true) IS DISTINCT FROM 'yes' THEN
		PERFORM set_config('synchronous_commit', 'off', true);
	END IF;
END $$;

-- Deletes what has been free for an hour from one page of the table, any one. It is called for
-- each new row, so dead rows stay a small part of the table and no job has to run. The mark may
-- go with them: by then the clock is above it.
CREATE OR REPLACE FUNCTION holdfast_sweep(at bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	page bigint := floor(random() * pg_relation_size('holdfast') / current_setting('block_size')::int);
BEGIN
	DELETE FROM holdfast WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM holdfast
		WHERE ctid >= format('(%s,0)', page)::tid AND ctid < format('(%s,0)', page + 1)::tid AND greatest(token, expires) < at - 3600000000
		FOR UPDATE SKIP LOCKED));
END $$;

-- Locks the row of a name, which it makes if need be.
CREATE OR REPLACE FUNCTION holdfast_lock(key text) RETURNS holdfast
LANGUAGE plpgsql AS $$
DECLARE
	r holdfast;
BEGIN
	LOOP
		SELECT * INTO r FROM holdfast t WHERE t.name = key FOR NO KEY UPDATE;
		IF FOUND THEN RETURN r; END IF;
		PERFORM holdfast_sweep(holdfast_now());
		INSERT INTO holdfast (name, expires) VALUES (key, holdfast_now()) ON CONFLICT DO NOTHING;
	END LOOP;
END $$;

-- Acquires, once. said: granted; held; rests; gone, the owner was released; ahead, the token
-- asked for is too far ahead of the clock. The answer tells of the holder, when to ask again
-- (wait, µs) and whether there is a line (waits): one that others stand in, or in which I do.
CREATE OR REPLACE FUNCTION holdfast_acquire(key text, me text, ttl bigint, lowest bigint, my_label text, my_trace text, queue boolean, listens boolean,
	OUT said text, OUT at bigint, OUT mark bigint, OUT tok bigint, OUT wait bigint, OUT waits boolean, OUT who text, OUT span text, OUT kept text)
LANGUAGE plpgsql AS $$
DECLARE
	r     holdfast;
	free  boolean;
	front int;
BEGIN
	-- Most names are free, and nobody waits for them. What follows this would do the same in twice the time.
	UPDATE holdfast t SET owner = me, token = greatest(f.now, f.token + 64, lowest), expires = f.now + ttl, label = my_label, trace = my_trace, value = ''
		FROM (SELECT token, holdfast_now() now FROM holdfast WHERE name = key AND owner = '' AND line = '{}' AND gone = '{}' FOR UPDATE SKIP LOCKED) f
		WHERE t.name = key AND lowest <= f.now + 3600000000
		RETURNING 'granted', f.now, f.token, t.token, 0, false, '', '', '' INTO said, at, mark, tok, wait, waits, who, span, kept;
	IF FOUND THEN
		PERFORM holdfast_survives(true);
		RETURN;
	END IF;

	SELECT * INTO r FROM holdfast t WHERE t.name = key;
	at := holdfast_now();
	IF (r.owner NOT IN ('', me) AND r.expires > at AND (r.value <> '' OR NOT queue)) IS NOT TRUE THEN -- else nothing will be written
		r := holdfast_lock(key);
		at := holdfast_now();
	END IF;
	mark := r.token; tok := 0; wait := 0; waits := false; who := ''; span := ''; kept := '';
	IF lowest > at + 3600000000 THEN
		said := 'ahead';
		RETURN;
	END IF;
	IF r.gone <> '{}' THEN
		r.gone := holdfast_alive(r.gone, me, at);
		IF holdfast_front(r.gone, me) < cardinality(r.gone) THEN
			said := 'gone';
			RETURN;
		END IF;
	END IF;
	IF r.owner = me AND r.expires > at THEN -- asked again
		said := 'granted'; r.expires := greatest(r.expires, at + ttl);
	ELSE
		free := r.owner = '' OR r.expires <= at;
		IF r.line <> '{}' THEN
			r.line := holdfast_alive(r.line, me, at);
		END IF;
		front := holdfast_front(r.line, me);
		wait := r.expires - at;
		IF free THEN -- each one in front has its turn first, for 300 ms
			wait := least(wait, 0) + front * 300000; -- it is more than 0 only if the clock was set back
		END IF;
		IF wait <= 0 THEN
			PERFORM FROM holdfast t WHERE t.name = key FOR UPDATE SKIP LOCKED;
			IF FOUND THEN
				said := 'granted'; r.owner := me; r.token := greatest(at, r.token + 64, lowest); r.expires := at + ttl;
				r.label := my_label; r.trace := my_trace; r.value := '';
				r.line := r.line[front + 2:]; -- whoever stood in front did not come
			ELSE -- a transaction that relied on the last lease is open: see package sqlfence
				wait := 100000; who := r.label; span := r.trace;
			END IF;
		END IF;
	END IF;
	IF said = 'granted' THEN
		tok := r.token; waits := r.line <> '{}';
	ELSE
		said := 'held';
		IF NOT free THEN
			who := r.label; span := r.trace; kept := r.value;
			IF r.owner = 'rest' THEN said := 'rests'; ELSE tok := r.token; END IF;
		END IF;
		waits := queue AND kept = '' AND front < 64; -- the others poll
		IF waits THEN
			r.line[front + 1] := me || (at + wait + 2000000) || CASE WHEN listens THEN '!' ELSE '-' END || replace(my_trace, '|', '') || '|' || my_label;
		END IF;
	END IF;
	IF said = 'granted' OR waits THEN
		UPDATE holdfast t SET owner = r.owner, token = r.token, expires = r.expires, label = r.label, trace = r.trace, value = r.value,
			line = r.line, gone = r.gone WHERE t.name = key;
	END IF;
	PERFORM holdfast_survives(said = 'granted');
END $$;

-- Extends a lease; never creates one. said: renewed; gone; taken, another has the name; forced, it was
-- broken; ahead.
CREATE OR REPLACE FUNCTION holdfast_renew(key text, me text, ttl bigint, lowest bigint, OUT said text, OUT tok bigint, OUT waits boolean)
LANGUAGE plpgsql AS $$
DECLARE
	at bigint := holdfast_now();
BEGIN
	said := 'ahead'; tok := 0; waits := false;
	IF lowest > at + 3600000000 AND NOT EXISTS (SELECT FROM holdfast t WHERE t.name = key AND t.token >= lowest) THEN -- else the clock was set back
		RETURN;
	END IF;
	UPDATE holdfast t SET expires = greatest(t.expires, at + ttl), token = greatest(t.token, lowest)
		WHERE t.name = key AND t.owner = me AND t.expires > at
		RETURNING 'renewed', t.token, t.line <> '{}' AND holdfast_alive(t.line, '', at) <> '{}' INTO said, tok, waits;
	IF NOT FOUND THEN
		said := coalesce((SELECT CASE
				WHEN EXISTS (SELECT FROM unnest(t.gone) e WHERE left(e, 22) = me AND substr(e, 39) = 'forced') THEN 'forced'
				WHEN t.owner NOT IN ('', me) AND t.expires > at THEN 'taken'
			END FROM holdfast t WHERE t.name = key), 'gone');
		tok := 0; waits := false;
	END IF;
	PERFORM holdfast_survives(said = 'renewed');
END $$;

-- Ends a lease, or the wait for one; for rest µs more the name stays taken, and others are told
-- val. bury: refuse requests of this owner that come later. said: released; gone; taken.
CREATE OR REPLACE FUNCTION holdfast_release(key text, me text, bury boolean, rest bigint, val text, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	next text;
BEGIN
	IF bury THEN
		PERFORM holdfast_lock(key);
	END IF;
	UPDATE holdfast t SET owner = CASE WHEN rest > 0 THEN 'rest' ELSE '' END, expires = holdfast_now() + rest, label = '', trace = '', value = val,
		line = CASE WHEN val = '' THEN t.line ELSE '{}' END -- the value is what they wait for
		WHERE t.name = key AND t.owner = me AND t.expires > holdfast_now()
		RETURNING 'released', t.line[1] INTO said, next;
	IF rest = 0 AND substr(next, 39, 1) = '!' THEN -- the server takes notifications one at a time, so none is sent in vain
		PERFORM pg_notify('holdfast', left(next, 22));
	END IF;
	IF said IS NULL THEN
		said := coalesce((SELECT 'taken' FROM holdfast t WHERE t.name = key AND t.owner <> '' AND t.expires > holdfast_now()), 'gone');
	END IF;
	IF bury THEN
		UPDATE holdfast t SET line = ARRAY(SELECT e FROM unnest(holdfast_alive(t.line, '', holdfast_now())) WITH ORDINALITY u(e, i) WHERE left(e, 22) <> me ORDER BY i),
			gone = holdfast_alive(t.gone, '', holdfast_now()) || (me || (holdfast_now() + 60000000))
			WHERE t.name = key;
	END IF;
	PERFORM holdfast_survives(rest > 0);
END $$;

-- Says who of those that wait should ask again: 22 characters of owner, then 0 if it is their turn,
-- else which rest has begun, of which they are to be told once. And it says when to look again (µs):
-- a name that was taken a moment ago may soon be free, and those at the back have time.
CREATE OR REPLACE FUNCTION holdfast_called(keys text[], owners text[], OUT called text, OUT pause bigint)
LANGUAGE plpgsql AS $$
DECLARE
	at bigint := holdfast_now();
BEGIN
	WITH t AS MATERIALIZED (
		SELECT name, owner, token, expires, ARRAY(SELECT left(e, 22) FROM unnest(holdfast_alive(line, '', at)) WITH ORDINALITY u(e, i) ORDER BY i) line
		FROM holdfast WHERE name = ANY (keys))
	SELECT
		coalesce(string_agg(w.me || CASE WHEN t.owner = 'rest' AND t.expires > at THEN t.expires ELSE 0 END, ' ')
			FILTER (WHERE t.owner IN ('', 'rest') AND t.expires > at OR t.expires + 300000 * front <= at), ''),
		coalesce(min(least(100000, greatest(2000, (at - t.token) / 4) * (front + 1))), 100000)
	INTO called, pause
	FROM unnest(keys, owners) w(key, me) JOIN t ON t.name = w.key, coalesce(array_position(t.line, w.me) - 1, cardinality(t.line)) front;
END $$;

-- Ends the grant, or the rest, that token belongs to. said: broken; gone.
CREATE OR REPLACE FUNCTION holdfast_break(key text, tok bigint, OUT said text)
LANGUAGE plpgsql AS $$
DECLARE
	at bigint := holdfast_now();
BEGIN
	UPDATE holdfast t SET owner = '', expires = at, label = '', trace = '', value = '',
		gone = CASE t.owner WHEN 'rest' THEN t.gone ELSE holdfast_alive(t.gone, '', at) || (t.owner || (at + 60000000) || 'forced') END
		WHERE t.name = key AND t.owner <> '' AND t.expires > at AND tok >= t.token AND tok < t.token + 64;
	said := CASE WHEN FOUND THEN 'broken' ELSE 'gone' END;
END $$;
