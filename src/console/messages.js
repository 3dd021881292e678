// messages.js - the Messages tab of a topic: the messages of one partition or of all, and the search.
import * as ask from './ask.js';
import { cache, failed, onReset, soon, topicTab, want } from './frame.js';
import { PAGE_ROWS, ROWS_MAX, RUN_BYTES, Scan } from './scan.js';
import { address, brief, button, bytes, changed, count, decoded, empty, h, hex, inFull, known, localTime, tag, time, wholeSeconds,
	zoneName } from './show.js';
import { stateOf } from './status.js';

const PARTITIONS_MAX = 1000, PATTERN_BYTES = 1024, PROGRESS_MS = 200, OFFSET_OUT_OF_RANGE = 1, THROTTLED = 89;
const READ_UNCOMMITTED = 0, READ_COMMITTED = 1;
const NO_SEARCH = Object.fromEntries(['key', 'whole', 'text', 'header', 'case', 'at', 'until', 'late', 'order'].map(x => [x]));
const opened = new Set();
let current; // the listing on the screen; any other stops reading

// --- the URL

// An offset or a time without a partition is in partition 0, as in links made before all partitions could be shown.
function queryOf(t, where) {
	const legacy = where.partition === undefined && (where.from ?? where.at) !== undefined;
	const single = legacy || t.parts.length === 1 || (where.partition ?? 'all') !== 'all';
	const [name, ...value] = where.header?.split('=') ?? [], ms = text => text ? +new Date(text) : undefined;
	const filter = { key: where.key || undefined, text: where.text || undefined, header_name: name || undefined,
		header_text: value.length ? value.join('=') : undefined, since: ms(where.at), until: ms(where.until) };
	const searching = Object.entries(filter).some(([k, v]) => k !== 'since' && v !== undefined);
	const backward = where.order === 'newest' || (where.from ?? where.at) === undefined;
	return { partition: single ? parseInt(where.partition) || 0 : 'all', from: Math.max(parseInt(where.from) || 0, 0),
		filter: searching || where.at ? { ...filter, whole_key: !!where.whole, match_case: !!where.case } : undefined,
		searching, backward, follows: backward && !searching, late: !!where.late };
}

function mistakeIn({ key, text, header_name, header_text, since, until } = {}) {
	if ([key, text, header_name, header_text].some(x => new TextEncoder().encode(x).length > PATTERN_BYTES))
		return `A search pattern can have at most ${count(PATTERN_BYTES)} bytes.`;
	if (Number.isNaN(since) || Number.isNaN(until))
		return 'The time in the URL is invalid. Use a time such as 2024-05-01T12:00:00Z.';
	return since > until ? 'The time range ends before it starts.' : undefined;
}

// --- reading

// The messages for one URL. A search covers what existed when it started; the other listings take up new messages.
class Listing {
	notices = [];
	older = []; // when following: the rows before those of the scan
	waiting;    // the reason for a pause between steps
	#held;      // the rows to show while a longer scan replaces the one that followed
	#drawn = 0;

	constructor(t, q) {
		Object.assign(this, { t, q, hash: location.hash, follows: q.follows });
	}

	get parts() {
		return this.t.parts.filter(p => this.q.partition === 'all' || p.index === this.q.partition).slice(0, PARTITIONS_MAX);
	}

	get rows() {
		if (!this.follows)
			return this.#held ?? this.scan.rows;
		const all = [...this.scan.rows, ...this.older];
		return (this.q.partition === 'all' ? all.sort((a, b) => b.timestamp - a.timestamp) : all).slice(0, PAGE_ROWS);
	}

	get troubles() {
		const { skipped, undecoded, failed: cursors } = this.scan;
		return [...this.notices, ...new Set(cursors.map(c => c.error.everywhere ? c.error.message
			: `Partition ${c.partition} is incomplete. ${c.error.message}`)),
		...skipped.count > 0 ? [skipped.text + (skipped.count > 1 ? ` ${count(skipped.count - 1)} more were skipped.` : '')] : [],
		...undecoded.count > 0 ? [`Messages that could not be decoded as Avro were searched only as bytes: ${count(undecoded.count)}. ${undecoded.text}.`] : []];
	}

	#wanted = () => current === this && location.hash === this.hash;

	#progressed = () => {
		if (this.scan?.state !== 'running' || performance.now() - this.#drawn > PROGRESS_MS)
			soon(this.#drawn = performance.now());
	};

	async #pause(reason, ms) {
		soon(this.waiting = reason);
		for (const end = performance.now() + ms; performance.now() < end && !this.scan?.stopping && this.#wanted();)
			await new Promise(resolve => setTimeout(resolve, 100));
		this.waiting = undefined;
	}

	// One step of a scan. Only read_committed tells which transactions were aborted, but it stops at the first open one.
	#fetch = async (index, step, isolation_level = READ_COMMITTED) => {
		const part = { ...this.t.parts.find(p => p.index === index) }, { offset, end, records, bytes: partition_max_bytes } = step;
		if (part.leader < 0)
			throw new Error('It has no leader.');
		if (stateOf(part.leader).down)
			throw new Error('Its leader is unavailable.');
		try {
			const got = await ask.post('Fetch', { broker: part.leader, records, end, filter: this.q.filter, request: { isolation_level,
				topics: [{ topic: part.topic, partitions: [{ partition: index, fetch_offset: offset, partition_max_bytes }] }] } });
			if (got.throttle_time_ms > 0 || got.error_code === THROTTLED) {
				await this.#pause('Throttled by your quota.', Math.max(got.throttle_time_ms, 100));
				if (got.error_code === THROTTLED || got.next === offset)
					return undefined;
			}
			if (got.error_code === OFFSET_OUT_OF_RANGE) // retention may have deleted the start of the range
				await ask.offsets([part], ask.EARLIEST, 'start', []);
			if (got.error_code === OFFSET_OUT_OF_RANGE && part.start > offset)
				return { records: [], next: Math.min(part.start, end), scanned_bytes: 0, scanned_records: 0 };
			await ask.good(got, 'these messages');
			if (got.next === offset && isolation_level === READ_COMMITTED && got.last_stable_offset <= offset)
				return step.settling ? got : this.#fetch(index, step, READ_UNCOMMITTED);
			if (got.next === offset && got.high_watermark < end)
				throw new Error('Its leader has changed.');
			return got.next === offset ? { ...got, next: end } : got; // compaction has removed the rest
		} catch (error) {
			if (error.status === 503)
				return this.#pause('The node is busy with other requests.', 300);
			throw Object.assign(error, { everywhere: error.denied || error.status < 500 });
		}
	};

	#scanOf(ranges, limit) {
		return new Scan(ranges, { fetch: this.#fetch, backward: this.q.backward, limit, wanted: this.#wanted,
			onStep: this.#progressed });
	}

	// Narrows each partition's offsets to the time range, and creates the scan.
	async open(limit) {
		const { q } = this, { since, until } = q.filter ?? {}, all = this.parts.map(p => ({ ...p })), notices = [];
		const parts = all.filter(p => known(p.end - p.start)), missing = all.filter(p => !parts.includes(p));
		await Promise.all([q.searching && ask.offsets(parts, ask.LATEST, 'end', notices),
			since > 0 && ask.offsets(parts, since, 'first', notices),
			until >= 0 && !q.late && ask.offsets(parts, until + 1, 'after', notices)]);
		if (missing.length > 0 && parts.length > 0)
			notices.push(`Partitions without a responding leader are left out: ${missing.slice(0, 10).map(p => p.index).join(', ')}`
				+ (missing.length > 10 ? ` and ${count(missing.length - 10)} more.` : '.'));
		if (q.partition === 'all' && this.t.parts.length > PARTITIONS_MAX)
			notices.push(`Only the first ${count(PARTITIONS_MAX)} partitions are included. Select any other partition to see it.`);
		this.notices = notices;
		this.ends = new Map(parts.map(p => [p.index, p.end]));
		this.incomplete = parts.length < (q.partition === 'all' ? this.t.parts.length : 1);
		this.cutShort = parts.some(p => p.after >= 0 && p.after < p.end - 1);
		this.older = [];
		this.scan = this.#scanOf(parts.map(p => ({ partition: p.index, high: p.after >= 0 ? p.after : p.end,
			low: Math.max(p.start, q.from, p.first < 0 ? p.end : p.first ?? 0) })), limit);
	}

	// True if new messages cannot simply be added.
	get outdated() {
		const now = this.parts.filter(p => known(p.end - p.start));
		return now.length !== this.ends.size || now.some(p => !this.ends.has(p.index))
			|| this.scan.state === 'cancelled' || (this.follows && this.scan.failed.length > 0);
	}

	async takeUpNewMessages() {
		const ends = new Map(this.parts.map(p => [p.index, p.end]));
		if (!this.q.backward && ['done', 'full'].includes(this.scan.state)) {
			this.scan.extend(index => ends.get(index));
			return this.scan.run();
		}
		const grown = [...this.ends].filter(([index, end]) => ends.get(index) > end);
		if (!this.follows || grown.length === 0)
			return undefined;
		const scan = this.#scanOf(grown.map(([partition, low]) => ({ partition, low, high: ends.get(partition) })), PAGE_ROWS);
		await scan.run();
		for (const [index] of this.follows ? grown : [])
			this.ends.set(index, ends.get(index));
		return this.follows && Object.assign(this, { older: this.rows, scan });
	}

	// Updates the rows whose transactions have ended since they were read.
	async settle() {
		for (const [index, rows] of ask.grouped(this.rows.filter(r => r.transaction === 'pending'), r => r.partition)) {
			const offsets = rows.map(r => r.offset);
			const got = await this.#fetch(index, { offset: Math.min(...offsets), end: Math.max(...offsets) + 1, records: ROWS_MAX, settling: true })
				.catch(() => {}); // the rows stay pending
			for (const { offset, transaction } of got?.records ?? [])
				Object.assign(rows.find(r => r.offset === offset) ?? {}, { transaction });
		}
	}

	async more() {
		if (!this.follows)
			return this.scan.more();
		this.#held = this.rows;
		this.follows = false;
		await this.open(2 * PAGE_ROWS);
		await this.scan.run();
		return soon(this.#held = undefined);
	}
}

async function load(t, q, before) {
	const listing = current = before && (q.searching || !before.outdated) ? before : new Listing(t, q);
	if (listing === before && !q.searching) {
		await listing.takeUpNewMessages();
	} else if (listing !== before) {
		await listing.open(PAGE_ROWS);
		await (q.searching ? void listing.scan.run() : listing.scan.run()); // a search shows its progress
	}
	if (listing === before)
		await listing.settle();
	const refusal = listing.scan.failed.find(c => c.error.everywhere)?.error;
	if (refusal && !q.searching)
		throw refusal;
	return listing;
}

// --- the table

// The part of a key or value around the match that the node has found. The column has about width characters.
function excerpt(field, width) {
	if (!field?.match || field.match[1] > decoded(field).raw.length)
		return brief(field);
	const { raw, text, match: [from, to] } = field, isText = text !== undefined;
	const show = some => isText ? new TextDecoder().decode(some, { stream: true }) : hex(some);
	const before = show(raw.subarray(Math.max(from - 200, 0), from)), match = show(raw.subarray(from, to)), gap = isText ? '' : ' ';
	const start = before.length + match.length > width ? Math.max(before.length - Math.floor(width / 3), 0) : 0;
	return [!isText && tag('hex'), h('code', start > 0 && '…', before && before.slice(start) + gap, h('mark', match), gap, show(raw.subarray(to, to + 200)))];
}

// A key or value in an opened row. avro is what the node has made of it, if it starts with a schema ID.
const dataInFull = (title, field, avro) => avro?.json ? inFull(`${title}, Avro schema ${avro.schema}, as JSON`, avro.json)
	: [inFull(title, field), avro && h('p.dim', `Not shown as Avro. ${avro.error}.`)];

const OUTCOMES = { aborted: ['bad', 'Its transaction was aborted. Consumers with read_committed skip it.'],
	pending: ['warn', 'Its transaction, or an earlier one, is still open. Consumers with read_committed wait.'] };
const outcomeTag = ({ transaction }) => transaction in OUTCOMES
	&& h('span.tag.' + OUTCOMES[transaction][0], { title: OUTCOMES[transaction][1] }, transaction);

function messageRows(r, id, { partition }) {
	const marker = r.control && r.key && (['abort', 'commit'][decoded(r.key).raw[3]] ?? 'control') + ' marker';
	const toggle = () => getSelection().isCollapsed && soon(opened.delete(id) || opened.add(id));
	const all = partition === 'all', narrow = innerWidth < 1200;
	return [h('tr.record' + (r.transaction === 'aborted' ? '.aborted' : ''), { onclick: toggle }, all && h('td.n', r.partition),
		h('td.n', h('button', { 'aria-expanded': String(opened.has(id)) }, r.offset)),
		h('td.dim.time', time(r.timestamp)), h('td', !marker && excerpt(r.key_avro?.json ?? r.key, narrow ? 10 : 18)),
		h('td', marker ? tag(marker) : [outcomeTag(r), r.value_avro?.json && tag('avro'), excerpt(r.value_avro?.json ?? r.value, narrow ? 16 : 48)]),
		h('td.headers', r.headers.slice(0, 4).map(([k, v], i) => [i > 0 && ', ', brief(k), '=', brief(v)]))),
	opened.has(id) && h('tr.opened', h('td', { colspan: all ? 2 : 1 }), h('td', { colspan: 4 }, dataInFull('Key', r.key, r.key_avro),
		dataInFull('Value', r.value, r.value_avro), r.headers.map(([k, v]) => inFull(['Header ', brief(k)], v)),
		r.header_count > r.headers.length && h('p.dim', `and ${count(r.header_count - r.headers.length)} more headers`),
		tag('compression ' + r.codec), r.producer_id >= 0 && tag('producer ' + r.producer_id),
		r.transaction && tag('transaction ' + r.transaction)))];
}

function messageTable(t, q, listing) {
	if (!listing)
		return empty('Loading…');
	if (listing.ends.size === 0)
		return empty(q.partition === 'all' ? 'No partition has a leader that is responding.'
			: 'The partition has no leader, or its leader is not responding.');
	const { rows, scan } = listing;
	if (rows.length === 0)
		return empty(scan.failed.length > 0 ? 'Not available.' : !q.searching ? 'No messages here yet.'
			: scan.state === 'done' ? 'No messages match.' : 'No matches so far.');
	return h('table', h('thead', h('tr', q.partition === 'all' && h('th.n.partition', 'Partition'), h('th.n.offset', 'Offset'),
		['Time', 'Key', 'Value', 'Headers'].map(x => h('th.' + x.toLowerCase(), x)))),
	h('tbody', rows.map(r => messageRows(r, `${t.id} ${r.partition} ${r.offset}`, q))));
}

// --- the controls

const keyOf = (t, hash) => `messages ${t.id} ${hash}`;

// Reads the messages of that URL anew, also if it is the current one.
function restart(t, hash) {
	cache.delete(keyOf(t, hash));
	current = undefined;
	location.assign(hash);
	soon();
}

// An offset belongs to one partition and one search. Only the choice of Oldest outlasts them.
const keptStart = where => where.from === '0' ? 0 : undefined;

function positionBar(t, where, q, listing) {
	const part = t.parts.find(p => p.index === q.partition), rows = listing?.rows ?? [];
	const from = offset => ({ partition: q.partition, from: offset, order: undefined });
	const newest = changed({ ...from(undefined), order: where.at ? 'newest' : undefined });
	const offsets = rows.map(r => r.offset), paging = part && !q.searching && listing;
	const first = rows.length ? Math.min(...offsets) : part?.end, next = Math.max(...offsets) + 1;
	const select = e => location.assign(changed({ partition: e.target.value, from: keptStart(where) }));
	return h('div.bar',
		h('select', { 'aria-label': 'Partition', value: q.partition, onchange: select },
			t.parts.length > 1 && h('option', { value: 'all', selected: !part }, 'All partitions'),
			t.parts.map(p => h('option', { value: p.index, selected: p === part }, 'Partition ' + p.index))),
		h('a.button' + (q.backward ? '.here' : ''), { href: newest, onclick: () => restart(t, newest) }, 'Newest'),
		button('Oldest', from(0), !q.backward && q.from === 0),
		part && h('input', { type: 'number', min: 0, placeholder: 'From offset', 'aria-label': 'From offset', value: where.from,
			onchange: e => location.assign(changed(from(e.target.value))) }),
		h('span.grow'), paging && [button('Earlier', first > part.start && { ...from(Math.max(first - PAGE_ROWS, part.start)), at: undefined }),
			button('Later', !q.backward && rows.length > 0 && next < part.end && from(next))]);
}

function searchForm(t, where, q) {
	const local = ms => localTime(ms)?.slice(0, 19);
	const field = (label, name, more) => h('label', label, h('input', { name, value: where[name], autocomplete: 'off', ...more }));
	// The ID makes morph() replace a checkbox whose state in the URL has changed.
	const option = (label, name) => h('label.option',
		h('input', { type: 'checkbox', name, value: 1, id: `${name}-${!!where[name]}`, checked: !!where[name] }), label);
	const submit = e => {
		e.preventDefault();
		const form = Object.fromEntries(new FormData(e.target));
		const utc = (text, ms) => text && new Date(+new Date(text) + ms).toISOString();
		restart(t, changed({ ...NO_SEARCH, ...form, partition: q.partition, from: keptStart(where), at: utc(form.at, 0), until: utc(form.until, 999) }));
	};
	const clear = e => {
		e.target.form.reset();
		restart(t, address({ ...where, ...NO_SEARCH, partition: q.partition }));
	};
	return h('form', { id: 'search', role: 'search', onsubmit: submit },
		field('Key contains', 'key'), field('Value contains', 'text'), field('Header', 'header', { placeholder: 'name or name=text' }),
		field(`From time (${zoneName()})`, 'at', { type: 'datetime-local', step: 1, value: local(q.filter?.since) }),
		field(`To time (${zoneName()})`, 'until', { type: 'datetime-local', step: 1, value: local(q.filter?.until) }),
		h('div.bar', h('button.primary', 'Search'), q.filter && h('button', { type: 'button', id: 'clear', onclick: clear }, 'Clear'),
			option('Whole key', 'whole'), option('Match case', 'case'),
			h('span.grow.dim', 'Finds text as it is stored or displayed. No wildcards or regular expressions.')));
}

const rangeOf = ({ partition, from, filter: { since, until } = {} }) => [partition === 'all' ? 'all partitions' : `partition ${partition}`,
	from > 0 && `from offset ${count(from)}`, known(since) && `from ${time(since, wholeSeconds)}`, known(until) && `to ${time(until, wholeSeconds)}`]
	.filter(x => x).join(' ');

function statusBar(listing) {
	const { scan } = listing, matches = scan.dropped + scan.rows.length, partial = listing.incomplete || scan.skipped.count + scan.undecoded.count > 0;
	const action = (id, text, deed) => h('button', { id, onclick: () => soon(deed()) }, text);
	const resume = text => action('continue', text, () => scan.run());
	const [text, tool] = scan.state === 'running' ? [listing.waiting ?? 'Searching…', action('cancel', 'Cancel', () => scan.cancel())]
		: scan.state === 'cancelled' ? ['Cancelled.', resume('Continue')]
		: scan.state === 'bound' ? [`Paused after ${bytes(RUN_BYTES)}.`, resume('Continue')]
		: scan.failed.length > 0 ? ['Incomplete.', resume('Retry')]
		: scan.state === 'full' ? [`Paused after ${count(matches)} matches.`] : [partial ? 'Finished, with gaps.' : 'Finished.'];
	return h('div.bar', { id: 'progress', role: 'status' }, h('progress', { value: scan.progress.toFixed(3) }), h('b', text),
		h('span.grow.dim', `${count(matches)} ${matches === 1 ? 'match' : 'matches'} in ${count(scan.scannedRecords)} messages, `
			+ `${bytes(scan.scannedBytes)} scanned, ${Math.floor(100 * scan.progress)}% of ${rangeOf(listing.q)}`), tool);
}

function footer(q, listing) {
	const { scan } = listing, all = ask.sum(listing.parts, p => p.end - p.start || 0);
	const more = listing.follows ? listing.rows.length === PAGE_ROWS && all > PAGE_ROWS : scan.state === 'full';
	const notes = [scan.dropped > 0 && `The first ${count(scan.dropped)} messages are no longer shown. `,
		listing.cutShort && ['Each partition is searched only up to its first message after the time range. ',
			h('a', { href: changed({ late: 1 }) }, 'Also search for late messages')]].filter(x => x);
	const offered = more && (q.searching || q.partition === 'all');
	return (offered || notes.length > 0) && h('div.bar', h('span.grow.dim', notes),
		offered && h('button', { id: 'more', onclick: () => soon(listing.more()) }, `Show ${PAGE_ROWS} more`));
}

function messagesCard(t, where) {
	const q = queryOf(t, where), key = keyOf(t, location.hash), mistake = mistakeIn(q.filter);
	if (q.partition !== 'all' && !t.parts.some(p => p.index === q.partition))
		return empty('Partition not found.');
	const cached = cache.get(key)?.value;
	if (cached)
		cached.t = t;
	const listing = mistake ? undefined : want(key, before => load(t, q, before), 1000);
	if (listing && !cache.get(key).busy)
		current = listing;
	return h('section', { id: 'messages' }, positionBar(t, where, q, listing), searchForm(t, where, q),
		listing && (q.searching || listing.scan.state === 'bound') && statusBar(listing),
		mistake ? h('p.empty.bad', { role: 'alert' }, mistake) : failed(key) || messageTable(t, q, listing),
		listing && footer(q, listing));
}

topicTab('messages', messagesCard, 20);
onReset(() => {
	opened.clear();
	current = undefined;
});
