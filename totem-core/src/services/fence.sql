CREATE TABLE fences (name text PRIMARY KEY, token bigint NOT NULL);

-- Call it first in each transaction: SELECT fence('billing', $1). The row stays locked
-- until the transaction ends, so the next holder reads all that the former one wrote.
CREATE FUNCTION fence(turn text, given bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO fences VALUES (turn, given)
        ON CONFLICT (name) DO UPDATE SET token = given WHERE fences.token <= given;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'the token % of % is out of date', given, turn;
    END IF;
END $$;

-- With a trigger, no writer can forget it.
CREATE FUNCTION fenced() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM fence(TG_ARGV[0], NEW.token);
    RETURN NEW;
END $$;

CREATE TABLE invoices (number bigint PRIMARY KEY, token bigint NOT NULL);
CREATE TRIGGER fenced BEFORE INSERT OR UPDATE ON invoices
    FOR EACH ROW EXECUTE FUNCTION fenced('billing');
