"""pg_workload.py: tables with every supported PostgreSQL type, and a seeded random workload on them."""
import random

# Column types with sample values. The sink restores these exactly, apart from those in CHANGED_BY_SINK.
TYPES = {
    "bool": ["true", "false"], "int2": ["-32768"], "int4": ["7"], "int8": ["9223372036854775807"], "oid": ["4000000000"],
    "float4": ["1.5", "1e-7"], "float8": ["0.1", "12345678.9"], "bytea": ["\\x00ff", "\\x"], "text": ["a\tb\\é\"😀\n", ""],
    "varchar(9)": ["x"], "char(4)": ["ab"], "inet": ["10.0.0.1/8"], "int4range": ["[1,5)"], "numeric(10,2)": ["-123.45", "0"],
    "numeric": ["1.500", "100", "-0.001"], "money": ["-1234.50"], "date": ["2024-02-29", "1969-12-31"],
    "time": ["23:02:03.000004"], "time(3)": ["01:02:03.5"], "timestamp": ["2024-02-28 23:02:03.4", "1960-01-01"],
    "timestamp(3)": ["2024-02-28 23:02:03.4"], "timestamptz": ["2024-02-29 01:02:03.4+02"], "timetz": ["01:02:03.5+02"],
    "interval": ["1 year 2 mons 3 days 04:05:06.78", "-1 day"], "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
    "json": ['{"a": 1}'], "jsonb": ["[1, null]"], "xml": ["<a/>"], "mood": ["sad"], "positive": ["3"], "bit(1)": ["1"],
    "bit(10)": ["1000000011"], "point": ["(1.5,-2)"], "int4[]": ["{1,NULL}", "{}"], "text[]": ['{"a,b","c\\"",NULL}'],
    "hstore": ["a=>1, b=>NULL"], "ltree": ["a.b"], "citext": ["Ab"], "tsvector": ["a b"],
}
CHANGED_BY_SINK = {"money", "hstore", "numeric", "bit(1)"}
# Rarer types, and the limits of common ones.
EDGES = {
    "float4": ["NaN", "-Infinity", "3.4e38"], "float8": ["Infinity", "-0", "1e-300"],
    "numeric": ["NaN", "123456789012345678901234567890.123456789", "0.00", "1e20"], "numeric(30,10)": ["NaN", "1e-10", "-128"],
    "numeric(5)": ["255"], "money": ["0", "1000000.01"], "date": ["infinity", "-infinity", "9999-12-31", "1600-01-01"],
    "time": ["00:00", "23:59:59.999999"], "time(0)": ["01:02:03"], "timetz": ["23:00-05", "00:00+00"],
    "timestamp": ["infinity", "-infinity", "1969-12-31 23:59:59.999999", "9999-12-31 23:59:59"],
    "timestamp(0)": ["2024-01-01 01:01:01", "infinity"], "timestamptz": ["infinity", "-infinity", "2024-01-01", "1901-01-01 00:00:00.000001"],
    "timestamptz(3)": ["2024-01-01 01:01:01.1"], "timestamptz(0)": ["2024-01-01 01:01:00"], "interval": ["0", "-0.5 seconds", "100 hours"],
    "varbit": ["101", "0", "100000000"], "bit(16)": ["0" * 16, "0" * 15 + "1"], "cidr": ["10.0.0.0/8"], "inet": ["::1"],
    "macaddr": ["08:00:2b:01:02:03"], "macaddr8": ["08:00:2b:01:02:03:04:05"], "name": ["n"], '"char"': ["c"], "daterange": ["empty"],
    "tstzrange": ['["2024-01-01 00:00+02",)'], "numrange": ["[1.5,2]"],
    "hstore": ["", "zeta=>1, b=>2, alpha=>3", ",".join(f"kéy{n * n}=>1" for n in range(30)), '"a b"=>"c\\"d"'], "pair": ["(1,x)"],
    "tsquery": ["a"], "int4multirange": ["{[1,2)}"], "interval[]": ["{1 day}"], "xml[]": ["{<a/>}"],
    "money[]": ["{1}"], "point[]": ['{"(1,2)"}'], "hstore[]": ["{a=>1}"], "tsvector[]": ["{a}"], "bit(2)[]": ["{10}"],
    "citext[]": ["{a}"], "ltree[]": ["{a.b}"], "pair[]": ['{"(1,x)"}'], "name[]": ["{a}"], "positive[]": ["{1}"], "timetz[]": ["{01:00+01}"],
    "int4[][]": ["{{1,2},{3,4}}"], "int2[]": ["{1}"], "int8[]": ["{1,2}"], "bool[]": ["{t,f,NULL}"],
    "float8[]": ["{1.5,NULL}"], "numeric(6,2)[]": ["{1.50,NULL}"], "numeric[]": ["{1.50}"], "varchar(5)[]": ['{"","NULL"}'],
    "date[]": ["{2024-02-29}"], "time[]": ["{01:02:03.5}"], "timestamp[]": ['{"2024-02-29 01:02:03.000004"}'],
    "timestamptz[]": ['{"2024-02-29 01:02:03+02"}'], "uuid[]": ["{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}"], "jsonb[]": ['{"[1]"}'],
    "bytea[]": ['{"\\\\x01"}'], "mood[]": ["{ok,sad}"], "inet[]": ["{10.0.0.1}"], "price": ["1.5"],
}
# Column types with an expression for a value that PostgreSQL stores out of line.
TOASTED = {
    "text": "repeat('x', 3000)", "bytea": "repeat('x', 3000)::bytea", "jsonb": "to_jsonb(repeat('x', 3000))",
    "hstore": "hstore('a', repeat('x', 3000))", "text[]": "ARRAY[repeat('x', 3000)]", "int4[]": "array_fill(1, ARRAY[600])",
    "int8[]": "array_fill(1, ARRAY[300])", "float8[]": "array_fill(1, ARRAY[300])", "int2[]": "array_fill(1, ARRAY[1100])",
    "uuid[]": "array_fill(md5('a')::uuid, ARRAY[150])", "date[]": "array_fill('2024-01-01'::date, ARRAY[600])",
    "bytea[]": "ARRAY[repeat('x', 3000)::bytea]", "jsonb[]": "ARRAY[to_jsonb(repeat('x', 3000))]",
    "numeric(4,1)[]": "array_fill(1.5, ARRAY[300])", "bool[]": "array_fill(true, ARRAY[2100])",
    "timestamp[]": "array_fill('2024-01-01'::timestamp, ARRAY[300])", "timestamptz[]": "array_fill('2024-01-01'::timestamptz, ARRAY[300])",
}
# The aggregate type and the payload of rows of the outbox.
MESSAGES = [("order", '{"a": 1, "b": {"c": [1.5, 2.5], "d": null}, "e": [{"f": true}, {"f": false}], "h": 3000000000}'),
            ("order", '{"empty": [], "none": {}}'), ("order", "[1, 2]"), ("order", '"text"'), ("order", '{"a": [1, 2.5]}'),
            ("order", '{"a": [{"n": 1}, {"n": 2.5}]}'), ("order", '{"a": [null]}'), ("order", '{"a": [[1], [2, null]]}'),
            ("order", ""), ("uneven", '{"a": [{"f": true}, {"g": "x"}]}')]


def column(kind):
    return "c_" + "".join(c if c.isalnum() else "_" for c in kind.replace("[]", "s"))


def columns(types, constraint=lambda kind: ""):
    return ", ".join(f"{column(kind)} {kind} {constraint(kind)}" for kind in types)


EXTENSIONS = "CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION citext;"
SCHEMA = f"""{EXTENSIONS} CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN positive AS int; CREATE DOMAIN price AS numeric(8,3);
CREATE TABLE typed (id int PRIMARY KEY, {columns(TYPES)});
CREATE TABLE edges (id int PRIMARY KEY, {columns(EDGES)});
CREATE TABLE required (id int PRIMARY KEY, {columns(TYPES, lambda kind: "NOT NULL")});
CREATE TABLE defaults (id int PRIMARY KEY, {columns(TYPES, lambda kind: f"DEFAULT '{TYPES[kind][0]}'")},
    quote text DEFAULT 'it''s', sum int DEFAULT 1 + 2, today date DEFAULT CURRENT_DATE, random uuid DEFAULT gen_random_uuid(),
    counted bigint GENERATED ALWAYS AS IDENTITY, derived int GENERATED ALWAYS AS (id + 1) STORED);
CREATE TABLE toasted (id int PRIMARY KEY, n int, {columns(TOASTED)});
ALTER TABLE toasted {", ".join(f"ALTER {column(kind)} SET STORAGE EXTERNAL" for kind in TOASTED)};
CREATE TABLE items (id serial PRIMARY KEY, n int NOT NULL DEFAULT 5, label text NOT NULL, big text, made timestamptz DEFAULT now());
ALTER TABLE items ALTER big SET STORAGE EXTERNAL;
CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text, type text DEFAULT 'made', payload jsonb);
CREATE TABLE keyless (id int, n int); ALTER TABLE keyless REPLICA IDENTITY FULL;
CREATE TABLE indexed (id int NOT NULL UNIQUE, n int); ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_id_key;
CREATE SCHEMA "Other"; CREATE TABLE "Other"."odd é$" (id int, n int, "a b" text DEFAULT 'k', PRIMARY KEY ("a b", id));
CREATE TABLE parted (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;"""
SMALL_TABLES = ["keyless", "indexed", '"Other"."odd é$"', "parted"]


def insert(table, key, values):
    return f"INSERT INTO {table} VALUES ({key}, {', '.join(values)});"


def every_value(first_key):
    """Statements that insert each sample value, and rows into every other table."""
    keys = list(enumerate(range(first_key, first_key + len(MESSAGES))))
    return "".join(
        [insert(table, key, (f"'{v[i % len(v)]}'" for v in types.values()))
         for table, types in [("typed", TYPES), ("edges", EDGES), ("required", TYPES)] for i, key in keys]
        + [insert("outbox", key, [f"'{MESSAGES[i][0]}'", f"'k{i}'", "DEFAULT", f"nullif('{MESSAGES[i][1]}', '')::jsonb"])
           for i, key in keys]
        + [insert(table, key, ["1"]) for table in SMALL_TABLES for _, key in keys]
        + [insert("items", key, ["1", "'a'"]) for _, key in keys]
        + [insert("defaults", first_key, ["NULL"]), insert("toasted", first_key, ["0", *TOASTED.values()])])


def random_statement(rng, step, session):
    """Each session has its own keys, so the sessions never wait for each other."""
    key, table = 1000 + 20 * step + session, rng.choice(["items"] * 4 + SMALL_TABLES)
    own = f"id = (SELECT max(id) FROM {table} WHERE id % 2 = {session})"
    typed = insert("typed", key, ("NULL" if rng.random() < 0.1 else f"'{rng.choice(v)}'" for v in TYPES.values()))
    return rng.choice([
        "BEGIN;", "BEGIN;", "COMMIT;", "COMMIT;", "ROLLBACK;", typed, f"BEGIN; SAVEPOINT s; {typed} ROLLBACK TO s;",
        insert(table, key, ["1", "'new'", "repeat('x', 5000)"] if table == "items" else ["1"]),
        f"UPDATE {table} SET n = {step % 2} WHERE {own};", f"UPDATE {table} SET id = {key} WHERE {own};",
        f"DELETE FROM {table} WHERE {own};", f"COPY items (id, label) FROM STDIN;\n{key}\ta\n{key + 2}\tb\n{key + 4}\tc\n\\."])


def workload(pg, seed, steps):
    """Two sessions with interleaved transactions. It follows every_value(1), and ends with a row -1 in some tables."""
    rng, sessions = random.Random(seed), [pg.session(), pg.session()]

    def commit():
        for session in sessions:
            session("SET client_min_messages = error; COMMIT;")

    pg.sql(every_value(11))
    for step in range(steps):
        if step % 100 == 0:
            commit()
            pg.sql(f"ALTER TABLE items ADD COLUMN added{step} int")
        i = rng.randrange(2)
        sessions[i](random_statement(rng, step, i))
    commit()
    pg.sql("""UPDATE toasted SET n = 1; UPDATE outbox SET type = 'x' WHERE id = 1; TRUNCATE keyless, indexed;
        SELECT pg_logical_emit_message(true, 'inside', 'a'); SELECT pg_logical_emit_message(false, 'outside', 'b');"""
           + "".join(f"DELETE FROM {table} WHERE id = 1;" for table in ("typed", "required", "defaults", "outbox"))
           + insert("items", -1, ["1", "'end'"]) + insert("typed", -1, ["NULL"]) + insert("toasted", -1, ["NULL"]))
