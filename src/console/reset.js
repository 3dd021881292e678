// reset.js - resets the offsets of a group: first a preview, then exactly the offsets that it showed.
import * as ask from './ask.js';
import { actionButton, check, field, input, openDialog, select } from './dialog.js';
import { count, h, known, table, zoneName } from './show.js';

const MODES = [['earliest', 'The earliest offset'], ['latest', 'The latest offset'], ['time', 'A time'], ['offset', 'An offset'],
	['shift', 'The current offset plus a number']];
const SHOWN = 200, PARTITIONS_MAX = 2000; // what fits in one request
const ACTIVE = 'The group has members. Stop its consumers, then reset the offsets';
const HINTS = { UNKNOWN_MEMBER_ID: ACTIVE, NON_EMPTY_GROUP: ACTIVE, REBALANCE_IN_PROGRESS: ACTIVE };
const RIGHT = 'Read on the group and on its topics', COMMITTED = '*';
const topicsOf = g => [...new Set(g.parts?.map(p => p.topic))].sort();

function target(p, { mode, number }) {
	const wished = { earliest: p.start, latest: p.end, time: p.found >= 0 ? p.found : p.end, offset: Number(number),
		shift: p.offset + Number(number) }[mode];
	return Math.min(Math.max(wished, p.start), p.end);
}

// The chosen partitions, each with its new offset as `to`. A topic stands for all its partitions, as with the option
// --topic of `rookery consumer-groups`. COMMITTED is its --all-topics.
async function plan(group, values) {
	const { list: [g], troubles } = await ask.lagging([group]);
	if (!g.parts)
		throw new Error(troubles[0] ?? 'The offsets of the group cannot be read.');
	if (g.members?.length > 0)
		throw new Error(ACTIVE + '.');
	const current = new Map(g.parts.filter(p => p.offset >= 0).map(p => [`${p.index} ${p.topic}`, p.offset]));
	const topics = await ask.topics(['', COMMITTED].includes(values.topic) ? topicsOf(g) : [values.topic]);
	for (const t of topics)
		await ask.good(t, 'the topic ' + t.name);
	const parts = topics.flatMap(t => t.parts).map(p => ({ ...p, offset: current.get(`${p.index} ${p.topic}`) }))
		.filter(p => values.topic !== COMMITTED || known(p.offset)).sort((a, b) => (a.topic > b.topic) - (a.topic < b.topic) || a.index - b.index);
	if (parts.length === 0 || parts.length > PARTITIONS_MAX)
		throw new Error(parts.length === 0 ? 'The group has no offsets to reset.'
			: `The console resets at most ${count(PARTITIONS_MAX)} partitions at once. Choose one topic, or use rookery consumer-groups.`);
	const unset = values.mode === 'shift' && parts.find(p => !known(p.offset));
	if (unset)
		throw new Error(`The group has no offset for ${unset.topic}-${unset.index} to add to. Choose only the partitions with an offset.`);
	await ask.offsets(parts, ask.EARLIEST, 'start', troubles);
	if (values.mode === 'time')
		await ask.offsets(parts, Math.max(+new Date(values.time), 0), 'found', troubles);
	await ask.offsets(parts, ask.LATEST, 'end', troubles);
	const gap = parts.find(p => !known(p.end - p.start) || (values.mode === 'time' && !known(p.found)));
	if (gap)
		throw new Error(`The offsets of ${gap.topic}-${gap.index} are not available. ${troubles[0] ?? 'Its leader may be offline.'}`);
	return parts.map(p => ({ ...p, to: target(p, values) }));
}

const preview = parts => [h('div', { id: 'preview' }, table([['Topic', p => p.topic], ['Partition', p => p.index, 'n'],
	['Current offset', p => count(p.offset), 'n'], ['New offset', p => h('b', count(p.to)), 'n'], ['New lag', p => count(p.end - p.to), 'n'],
], parts.slice(0, SHOWN))), h('p.dim', parts.length > SHOWN && `And ${count(parts.length - SHOWN)} more partitions. `, 'Nothing has changed yet.')];

async function apply(g, parts) {
	const share = g.type === 'share', topics = [...ask.grouped(parts, p => p.topic)];
	const got = share
		? await ask.act('AlterShareGroupOffsets', g.broker, { group_id: g.name, topics: topics.map(([topic_name, its]) =>
			({ topic_name, partitions: its.map(p => ({ partition_index: p.index, start_offset: p.to })) })) })
		: await ask.act('OffsetCommit', g.broker, { group_id: g.name, topics: topics.map(([name, its]) =>
			({ name, partitions: its.map(p => ({ partition_index: p.index, committed_offset: p.to })) })) });
	await check(got, RIGHT, HINTS);
	const results = (got.topics ?? got.responses).flatMap(t => t.partitions.map(p => ({ ...p, topic: t.name ?? t.topic_name })));
	const refused = results.filter(p => p.error_code);
	await check(refused[0] ?? {}, RIGHT, HINTS).catch(error => {
		throw refused.length === results.length ? error : new Error(`Only ${count(results.length - refused.length)} of ${count(results.length)} `
			+ `partitions were reset. ${refused[0].topic}-${refused[0].partition_index}: ${error.message}`);
	});
}

const resetOffsets = g => openDialog({
	title: ['Reset the offsets of ', h('bdi', g.name)], verb: 'Preview',
	fields: [h('div.row', field('Topic', select('topic', [['', 'All topics of the group'], [COMMITTED, 'Only partitions with an offset'],
		...topicsOf(g).map(n => [n, n])])), field('Reset to', select('mode', MODES))),
	field(`Time (${zoneName()})`, input('time', { type: 'datetime-local', step: 1, required: '' })),
	field('Number', input('number', { type: 'number', required: '' }), 'The result is kept between the earliest and the latest offset.')],
	changed(form) {
		const { mode, time, number } = form.elements;
		time.parentNode.hidden = time.disabled = mode.value !== 'time';
		number.parentNode.hidden = number.disabled = !['offset', 'shift'].includes(mode.value);
	},
	async submit(values) {
		const parts = await plan(g, values);
		return { shown: preview(parts), verb: 'Reset the offsets', confirm: () => apply(g, parts) };
	},
});

export const groupActions = g => h('div.actions', actionButton('reset', 'Reset offsets', () => resetOffsets(g)));
