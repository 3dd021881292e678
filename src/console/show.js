// show.js - elements, tables and numbers. Whatever comes from the cluster becomes a text node, never markup.

const ROWS = 50;

// h('td.n.dim', { title: 'x' }, 'text', element, [more]); undefined, null and false are left out.
export function h(what, ...inside) {
	const [tag, ...classes] = what.split('.');
	const e = /^(svg|polyline|polygon)$/.test(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag)
		: document.createElement(tag);
	e.classList.add(...classes.filter(c => c));
	if (inside[0]?.constructor === Object)
		for (const [name, value] of Object.entries(inside.shift()))
			if (name.startsWith('on'))
				e[name] = value;
			else if (value !== undefined && value !== false)
				e.setAttribute(name, value);
	for (const x of inside.flat(Infinity))
		if (x !== undefined && x !== null && x !== false)
			e.append(x);
	return e;
}

// Makes old like fresh, and leaves alone what is the same: focus, selection and what is being typed stay.
export function morph(old, fresh) {
	if (old.nodeName !== fresh.nodeName || old.id !== fresh.id)
		return old.replaceWith(fresh);
	if (old.nodeType === Node.TEXT_NODE) {
		if (old.data !== fresh.data)
			old.data = fresh.data;
		return;
	}
	const value = fresh.getAttribute('value') ?? '', other = (old.getAttribute('value') ?? '') !== value;
	for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()]))
		if (!fresh.hasAttribute(name))
			old.removeAttribute(name);
		else if (old.getAttribute(name) !== fresh.getAttribute(name))
			old.setAttribute(name, fresh.getAttribute(name));
	for (const on of ['onclick', 'oninput', 'onchange', 'onsubmit'])
		old[on] = fresh[on];
	const olds = [...old.childNodes], news = [...fresh.childNodes];
	news.forEach((x, i) => i < olds.length ? morph(olds[i], x) : old.append(x));
	olds.slice(news.length).forEach(x => x.remove());
	if (other && /^(INPUT|SELECT)$/.test(old.nodeName) && old.value !== value)
		old.value = value;
}

// --- where we are: #view?name=value

export function here() {
	const [view, query] = location.hash.slice(1).split('?');
	return { ...Object.fromEntries(new URLSearchParams(query)), view: view || 'cluster' };
}

export function address({ view, ...rest }) {
	const query = String(new URLSearchParams(Object.entries(rest).filter(([, v]) => v !== undefined && v !== '')));
	return '#' + view + (query && '?' + query);
}

export const changed = change => address({ ...here(), ...change });
export const link = (view, name) => h('a', { href: address({ view, name }) }, String(name) || '(no name)');
export const button = (text, change, on) => change ? h('a.button' + (on ? '.here' : ''), { href: changed(change) }, text)
	: h('span.button', text);

export const search = what => h('input', { type: 'search', placeholder: what, 'aria-label': what, value: here().q,
	oninput: e => location.replace(changed({ q: e.target.value, page: undefined })) });

export function matching(all) {
	const q = here().q?.toLowerCase();
	return q ? all.filter(x => x.name.toLowerCase().includes(q)) : all;
}

// --- numbers

export const known = n => n !== undefined && !Number.isNaN(n);
const NONE = '–', whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
export const count = n => known(n) ? whole.format(n) : NONE;
export const rate = n => n > 0 && n < 10 ? n.toFixed(1) : count(n);

export function bytes(n, per = '') {
	if (!known(n) || n < 0)
		return NONE;
	const i = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), 5), x = n / 1024 ** i;
	return `${x.toFixed(i > 0 && x < 100 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][i]}${per}`;
}

// The time in the browser's zone, without the zone: for a form, whose label names it.
export function localTime(ms) {
	const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
	return ms < 0 || Number.isNaN(+local) ? undefined : local.toISOString().slice(0, -1);
}

export const zoneName = () => new Intl.DateTimeFormat().resolvedOptions().timeZone;

// Every time on the screen comes from here, and so has its offset from UTC. cut gets "2024-05-01 14:00:00.000".
export function time(ms, cut = text => text) {
	const local = localTime(ms), east = -Math.round(new Date(ms).getTimezoneOffset()), minutes = Math.abs(east) % 60;
	return !local ? NONE : `${cut(local.replace('T', ' '))} UTC`
		+ (east === 0 ? '' : `${east > 0 ? '+' : '-'}${Math.floor(Math.abs(east) / 60)}${minutes ? ':' + String(minutes).padStart(2, '0') : ''}`);
}

export const wholeSeconds = text => text.slice(0, -4);

// Such as "1 day 12 hours".
export function exactDuration(ms) {
	const units = [['day', 864e5], ['hour', 36e5], ['minute', 6e4], ['second', 1e3], ['millisecond', 1]];
	return units.map(([unit, size], i) => [unit, Math.floor(ms % (units[i - 1]?.[1] ?? Infinity) / size)]).filter(([, n]) => n > 0)
		.map(([unit, n]) => `${count(n)} ${unit}${n > 1 ? 's' : ''}`).join(' ') || '0 milliseconds';
}

// What the value of a config means, if it is a time or a size.
export function inUnits({ name, value }) {
	const unit = /\.(ms|bytes)$/.exec(name)?.[1], n = /^[-+]?\d+$/.test(value) ? Number(value) : NaN;
	if (!unit || !(n >= 0))
		return n === -1 && /^(log\.)?retention\./.test(name) ? 'unlimited' : undefined;
	return n >= 2 ** 63 ? 'unlimited' : unit === 'bytes' ? bytes(n) : name.endsWith('.until.ms') ? n > 0 && time(n, wholeSeconds) : exactDuration(n);
}

// --- pieces

export const tag = (text, mood = 'dim') => h('span.tag.' + mood, text);
export const empty = text => h('p.empty', text);
export const card = (id, title, tools, ...inside) => h('section', { id }, h('div.bar', h('h2', title), tools), inside);

// Each is [label, value, { mood }].
export const tiles = (...all) => h('div.tiles', all.filter(x => x).map(([label, value, { mood } = {}]) =>
	h('div.tile', label, h('b', h('span.' + (mood ?? ''), value)))));

// A column is [title, cell of a row, classes, what it is sorted by]. all undefined: it has not come yet.
export function table(columns, all, nothing) {
	if (!all?.length)
		return empty(all ? nothing : 'Loading…');
	const { sort, down } = here();
	return h('table', h('thead', h('tr', columns.map(([title, , kind = '', by]) => h('th.' + kind, !by ? title
		: h('a', { href: changed({ sort: title, page: undefined, down: (sort === title ? !down : kind === 'n') ? 1 : undefined }) },
			title, sort === title && (down ? ' ↓' : ' ↑')))))),
	h('tbody', all.map(row => h('tr', columns.map(([, cell, kind = '']) => h('td.' + kind, kind ? cell(row) : h('div.text', cell(row))))))));
}

// The rows to be shown, in the order that was asked for, and the line below them.
export function paged(columns, all) {
	if (!all)
		return [];
	const at = here(), by = columns.find(c => c[0] === at.sort)?.[3], last = Math.ceil(all.length / ROWS) - 1;
	const page = Math.max(Math.min(parseInt(at.page) || 0, last), 0), sign = at.down ? -1 : 1;
	if (by)
		all = all.map(x => [by(x), x]).sort(([a], [b]) => known(b) - known(a) || sign * ((a > b) - (a < b))).map(x => x[1]);
	const rows = all.slice(page * ROWS, (page + 1) * ROWS);
	return [rows, last > 0 && h('div.bar',
		h('span.grow.dim', `${count(page * ROWS + 1)} to ${count(page * ROWS + rows.length)} of ${count(all.length)}`),
		button('Previous', page > 0 && { page: page - 1 }), button('Next', page < last && { page: page + 1 }))];
}

export function pagedTable(columns, all, nothing) {
	const [rows, foot] = paged(columns, all);
	return [table(columns, rows, nothing), foot];
}

// --- the bytes of records

export const hex = b => Array.from(b, x => x.toString(16).padStart(2, '0')).join(' ');

// { raw, text }: text is undefined where they are no UTF-8, or have characters that nobody writes.
export function decoded(field) {
	if (!field.raw) {
		field.raw = Uint8Array.from(atob(field.base64), c => c.charCodeAt(0));
		try {
			const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
				.decode(field.raw, { stream: field.raw.length < field.bytes });
			field.text = /[\0-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f]/.test(text) ? undefined : text;
		} catch {
			field.text = undefined;
		}
	}
	return field;
}

export function brief(field) {
	if (!field?.bytes)
		return h('span.dim', field ? 'empty' : 'null');
	const { raw, text } = decoded(field);
	return text !== undefined ? h('code', text.slice(0, 300)) : [tag('hex'), h('code', hex(raw.subarray(0, 64)))];
}

// JSON with lines and indents. It is not parsed and printed: that would round long numbers.
function indented(text) {
	let depth = 0;
	try {
		JSON.parse(text);
	} catch {
		return text;
	}
	const line = () => '\n' + '  '.repeat(Math.min(depth, 20));
	return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{[\]},:]|\s+/g, t => {
		depth += (t === '{' || t === '[') - (t === '}' || t === ']');
		return t === '{' || t === '[' || t === ',' ? t + line() : t === '}' || t === ']' ? line() + t : t === ':' ? ': ' : t.trim();
	});
}

function dump(raw) {
	const lines = [];
	for (let i = 0; i < raw.length; i += 16) {
		const some = raw.subarray(i, i + 16);
		lines.push(`${i.toString(16).padStart(4, '0')}  ${hex(some).padEnd(47)}  `
			+ String.fromCharCode(...some.map(c => c >= 32 && c < 127 ? c : 46)));
	}
	return lines.join('\n');
}

export function inFull(title, field) {
	if (!field?.bytes)
		return h('div.dim', title, field ? ': empty' : ': null');
	const { raw, text } = decoded(field);
	return [h('div.dim', title, `, ${count(field.bytes)} bytes`, raw.length < field.bytes && `; showing the first ${count(raw.length)}`),
		h('pre', field.full ??= text !== undefined ? indented(text) : dump(raw))];
}

// The value of a config. A URL loses its user, password and query, as in the log (rk_url_shown).
export function configValue({ name, value }) {
	if (!/\.ur[li]$/.test(name))
		return h('code', value);
	const [, scheme = '', rest] = /^([a-z]*:\/\/?)?(.*)$/is.exec(value);
	const host = rest.lastIndexOf('@') + 1, end = rest.search(/[?#]|$/);
	return h('code', scheme + (host > end ? '***' : (host ? '***@' : '') + rest.slice(host, end) + (end < rest.length ? '?***' : '')));
}
