// actions.js - the actions on topics: create, add partitions, delete, and produce a message.
import * as ask from './ask.js';
import { configsField, configsOf, configureTopic } from './configure.js';
import { actionButton, check, field, input, openDialog, pairs, select, textarea } from './dialog.js';
import { address, count, h } from './show.js';

const TIMEOUT_MS = 5000;

// The controller confirms a change before the brokers have heard of it.
async function untilVisible(name) {
	for (let tries = 0; tries < 20 && (await ask.topics([name]))[0].error_code; tries++)
		await new Promise(done => setTimeout(done, 100));
}

const createTopic = () => openDialog({
	title: 'Create a topic', verb: 'Create',
	fields: [field('Name', input('topic', { required: '', maxlength: 249 })),
		h('div.row', field('Partitions', input('partitions', { type: 'number', min: 1, max: 2 ** 31 - 1, placeholder: 'Default' })),
			field('Replication factor', input('replicas', { type: 'number', min: 1, max: 2 ** 15 - 1, placeholder: 'Default' }))),
		configsField('Configs', 3, '')],
	async submit({ topic: name, partitions, replicas, configs }) {
		const got = await ask.act('CreateTopics', undefined, { timeout_ms: TIMEOUT_MS,
			topics: [{ name, num_partitions: Number(partitions) || -1, replication_factor: Number(replicas) || -1, configs: configsOf(configs) }] });
		await check(got.topics[0], 'Create on the topic or on the cluster');
		await untilVisible(name).catch(() => {}); // the topic's view reports any failure
		location.assign(address({ view: 'topic', name }));
	},
});

// The request has the new total, so it adds nothing if it arrives twice.
const addPartitions = ({ name, parts }) => openDialog({
	title: ['Add partitions to ', h('bdi', name)], verb: 'Add partitions',
	fields: [field('New number of partitions', input('partitions', { type: 'number', required: '', min: parts.length + 1, max: 2 ** 31 - 1 }),
		`The topic has ${count(parts.length)} now.`),
	h('p', 'Partitions cannot be removed again. Most keys will map to another partition, so consumers may get a key\'s new messages before its old ones.')],
	async submit({ partitions }) {
		const got = await ask.act('CreatePartitions', undefined,
			{ topics: [{ name, count: Number(partitions), assignments: null }], timeout_ms: TIMEOUT_MS });
		await check(got.results[0], 'Alter on the topic');
	},
});

const deleteTopic = ({ name, id, parts }) => openDialog({
	title: ['Delete ', h('bdi', name)], verb: 'Delete the topic', danger: true,
	fields: [h('p', `This deletes the topic with all messages in its ${parts.length === 1 ? 'partition' : count(parts.length) + ' partitions'}. It cannot be undone.`),
		field('Type the name of the topic to confirm', input('topic'))],
	changed: form => form.elements.confirm.disabled = form.elements.topic.value !== name,
	async submit() {
		if ((await ask.topic(name)).id !== id)
			throw new Error('Another topic of this name was created since you opened this dialog. Nothing was deleted.');
		const got = await ask.act('DeleteTopics', undefined, { topic_names: [name], timeout_ms: TIMEOUT_MS });
		await check(got.responses[0], 'Delete on the topic');
		location.assign('#topics');
	},
});

// MurmurHash2 with the seed of Kafka's Java producer, so that a key goes to the partition of its other messages.
function murmur2(data) {
	const M = 0x5bd1e995, words = new DataView(data.buffer), whole = data.length & ~3;
	let hash = 0x9747b28c ^ data.length;
	for (let i = 0; i < whole; i += 4) {
		const k = Math.imul(words.getInt32(i, true), M);
		hash = Math.imul(hash, M) ^ Math.imul(k ^ k >>> 24, M);
	}
	if (data.length > whole)
		hash = Math.imul(data.subarray(whole).reduce((x, byte, i) => x ^ byte << 8 * i, hash), M);
	hash = Math.imul(hash ^ hash >>> 13, M);
	return hash ^ hash >>> 15;
}

function choosePartition(parts, chosen, key) {
	const led = parts.filter(p => p.leader >= 0);
	const index = chosen !== '' ? Number(chosen) : key !== null ? (murmur2(new TextEncoder().encode(key)) & 0x7fffffff) % parts.length
		: led[Math.floor(Math.random() * led.length)]?.index ?? 0;
	const part = led.find(p => p.index === index);
	if (!part)
		throw new Error(`Partition ${index} has no leader. Nothing was produced.`);
	return part;
}

const produceMessage = ({ name, parts }) => openDialog({
	title: ['Produce to ', h('bdi', name)], verb: 'Produce',
	fields: [h('div.row', field('Key', input('key', { placeholder: 'null' })),
		field('Partition', select('partition', [['', 'By key, or any'], ...parts.map(p => [p.index, p.index])]))),
	field('Value', textarea('value', 6)),
	h('label.check', input('tombstone', { type: 'checkbox' }), 'Send a null value (tombstone)'),
	field('Headers', textarea('headers', 2, { placeholder: 'source=console' }), 'One name=value on each line.')],
	changed: form => form.elements.value.disabled = form.elements.tombstone.checked,
	async submit(values) {
		const key = values.key || null, headers = pairs(values.headers, 'header').map(([key, value]) => ({ key, value }));
		const part = choosePartition((await ask.topic(name)).parts, values.partition, key);
		const got = await ask.act('Produce', part.leader, { topic: name, partition: part.index, key, headers, value: values.tombstone ? null : values.value });
		const { base_offset: from } = await check(got.responses[0].partition_responses[0], 'Write on the topic');
		return { shown: h('p.done', `Produced to partition ${part.index} at offset ${from}. `,
			h('a', { href: address({ view: 'topic', name, tab: 'messages', partition: part.index, from }) }, 'Show the message'), h('br'),
			h('button', { id: 'repeat', type: 'button', onclick: e => e.target.form.requestSubmit() }, 'Produce it again')) };
	},
});

export const topicsActions = () => h('div.actions', actionButton('create', 'Create topic', createTopic, 'primary'));

export const topicActions = t => h('div.actions', !t.internal && actionButton('produce', 'Produce', () => produceMessage(t)),
	actionButton('configure', 'Configure', () => configureTopic(t)), !t.internal && actionButton('add-partitions', 'Add partitions', () => addPartitions(t)),
	!t.internal && actionButton('delete', 'Delete', () => deleteTopic(t), 'bad'));
