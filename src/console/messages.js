// messages.js - the Messages tab of a topic.
import * as ask from './ask.js';
import { failed, onReset, soon, topicTab, want } from './frame.js';
import { brief, button, changed, count, decoded, empty, h, inFull, known, tag, time } from './show.js';

const MESSAGES = 50;
const opened = new Set();

// from: an offset; at: a time; neither: the newest, and those that come.
async function readMessages(part, { from, at }, before) {
	const follows = from === undefined && at === undefined, p = { ...part }, gaps = [];
	if (before && !follows && before.list.length >= MESSAGES)
		return before;
	if (at !== undefined && !before)
		await ask.offsets([p], Math.max(+new Date(at) || 0, 0), 'found', gaps);
	const wished = follows ? Math.max(p.end - MESSAGES, before?.next ?? 0) : before?.next ?? (at === undefined ? parseInt(from) || 0
		: p.found >= 0 ? p.found : p.end);
	const first = Math.max(wished, p.start), kept = before && (!follows || first === before.next) ? before.list : [];
	const got = await ask.records(p, follows ? first : Math.min(first, Math.max(p.end, before?.next ?? 0)), MESSAGES - (follows ? 0 : kept.length));
	return { list: [...kept, ...got.list].slice(-MESSAGES), next: got.next, troubles: [...gaps, ...got.troubles], follows };
}

function messageRows(r, id) {
	const marker = r.control && r.key && (['abort', 'commit'][decoded(r.key).raw[3]] ?? 'control') + ' marker';
	const toggle = () => getSelection().isCollapsed && soon(opened.delete(id) || opened.add(id));
	return [h('tr.record', { onclick: toggle }, h('td.n', h('button', { 'aria-expanded': String(opened.has(id)) }, r.offset)),
		h('td.dim', time(r.timestamp)), h('td', !marker && brief(r.key)), h('td', marker ? tag(marker) : brief(r.value)),
		h('td', r.headers.slice(0, 4).map(([k, v], i) => [i > 0 && ', ', brief(k), '=', brief(v)]))),
	opened.has(id) && h('tr.opened', h('td'), h('td', { colspan: 4 }, inFull('Key', r.key), inFull('Value', r.value),
		r.headers.map(([k, v]) => inFull(['Header ', brief(k)], v)),
		r.header_count > r.headers.length && h('p.dim', `and ${count(r.header_count - r.headers.length)} more headers`),
		tag('compression ' + r.codec), r.producer_id >= 0 && tag('producer ' + r.producer_id), r.transactional && tag('transactional')))];
}

function messagesCard(t, where) {
	const part = t.parts.find(p => p.index === (parseInt(where.partition) || 0));
	if (!part)
		return empty('Partition not found.');
	const id = `${t.id} ${part.index}`, key = `messages ${id} ${where.from} ${where.at}`, there = known(part.end - part.start);
	const got = there ? want(key, before => readMessages(part, where, before), 1000) : undefined;
	const go = change => location.assign(changed({ from: undefined, at: undefined, ...change }));
	const from = offset => ({ from: offset, at: undefined }), first = got?.list[0]?.offset ?? got?.next;
	return h('section', { id: 'messages' }, h('div.bar',
		h('select', { 'aria-label': 'Partition', value: part.index, onchange: e => go({ partition: e.target.value }) },
			t.parts.map(p => h('option', { value: p.index, selected: p === part }, 'Partition ' + p.index))),
		button('Newest', from(undefined), where.from === undefined && where.at === undefined), button('Oldest', from(0), where.from === '0'),
		h('input', { type: 'number', min: 0, placeholder: 'From offset', 'aria-label': 'From offset', value: where.from,
			onchange: e => go({ from: e.target.value }) }),
		h('input', { type: 'datetime-local', step: 1, 'aria-label': 'From time', value: where.at, onchange: e => go({ at: e.target.value }) }),
		h('span.grow'), button('Earlier', first > part.start && from(Math.max(first - MESSAGES, part.start))),
		button('Later', !got?.follows && got?.next < part.end && from(got.next))),
	failed(key) || (got?.list.length ? h('table', h('thead', h('tr', h('th.n', 'Offset'), ['Time', 'Key', 'Value', 'Headers'].map(x => h('th', x)))),
		h('tbody', (got.follows ? got.list.toReversed() : got.list).map(r => messageRows(r, `${id} ${r.offset}`))))
		: empty(!there ? 'The partition has no leader, or its leader is not responding.' : got ? 'No messages here yet.' : 'Loading…')));
}

topicTab('messages', messagesCard, 20);
onReset(() => opened.clear());
