// reset.js - resets the offsets of a group: first a preview, then exactly the offsets that it showed.
import * as ask from './ask.js';
import { actionButton, check, field, input, openDialog, select } from './dialog.js';
import { count, h, known, table } from './show.js';

const MODES = [['earliest', 'The earliest offset'], ['latest', 'The latest offset'], ['time', 'A time'], ['offset', 'An offset'],
	['shift', 'The current offset plus a number']];
const SHOWN = 200, PARTITIONS_MAX = 2000; // what fits in one request
const ACTIVE = 'The group has members. Stop its consumers, then reset the offsets';
const HINTS = { UNKNOWN_MEMBER_ID: ACTIVE, NON_EMPTY_GROUP: ACTIVE, REBALANCE_IN_PROGRESS: ACTIVE };
const RIGHT = 'Read on the group and on its topics';

function target(p, { mode, number }) {
	const wished = { earliest: p.start, latest: p.end, time: p.found >= 0 ? p.found : p.end, offset: Number(number),
		shift: p.offset + Number(number) }[mode];
	return Math.min(Math.max(wished, p.start), p.end);
}

// The partitions in which the group has an offset, each with its new offset as `to`.
async function plan(group, values) {
	const { list: [g], troubles } = await ask.lagging([group]);
	if (!g.parts)
		throw new Error(troubles[0] ?? 'The offsets of the group cannot be read.');
	if (g.members?.length > 0)
		throw new Error(ACTIVE + '.');
	const own = g.parts.filter(p => p.offset >= 0 && (values.topic === '' || p.topic === values.topic));
	if (own.length === 0 || own.length > PARTITIONS_MAX)
		throw new Error(own.length === 0 ? 'The group has no offsets to reset.'
			: `The console resets at most ${count(PARTITIONS_MAX)} partitions at once. Choose one topic, or use rookery consumer-groups.`);
	const topics = new Map((await ask.topics([...new Set(own.map(p => p.topic))])).map(t => [t.name, t.parts]));
	const parts = own.map(p => ({ ...p, end: undefined, leader: topics.get(p.topic)?.find(q => q.index === p.index)?.leader ?? -1 }))
		.sort((a, b) => (a.topic > b.topic) - (a.topic < b.topic) || a.index - b.index);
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

function resetOffsets(g) {
	const names = [...new Set(g.parts?.map(p => p.topic))].sort();
	let planned;
	const setPlan = (form, parts) => {
		planned = parts;
		form.elements.confirm.textContent = parts ? 'Reset the offsets' : 'Preview';
		form.elements.confirm.classList.toggle('danger', Boolean(parts));
	};
	openDialog({
		title: ['Reset the offsets of ', h('bdi', g.name)],
		fields: [h('div.row', field('Topic', select('topic', [['', 'All topics of the group'], ...names.map(n => [n, n])])),
			field('Reset to', select('mode', MODES))),
		field('Time, in your time zone', input('time', { type: 'datetime-local', step: 1, required: '' })),
		field('Number', input('number', { type: 'number', required: '' }), 'The result is kept between the earliest and the latest offset.')],
		changed(form) {
			const { mode, time, number } = form.elements;
			time.parentNode.hidden = time.disabled = mode.value !== 'time';
			number.parentNode.hidden = number.disabled = !['offset', 'shift'].includes(mode.value);
			setPlan(form, undefined);
		},
		async submit(values, form) {
			const parts = planned;
			setPlan(form, undefined);
			if (parts)
				return apply(g, parts);
			setPlan(form, await plan(g, values));
			return preview(planned);
		},
	});
}

export const groupActions = g => h('div.actions', actionButton('reset', 'Reset offsets', () => resetOffsets(g)));
