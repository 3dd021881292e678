// ask.js - what is known of the cluster, out of Kafka's own requests (protocol/schema has their fields).
//
// No request names more than some hundred things, so that no broker is busy with one for long.

const NAMED = 200, PAGE = 1000, BODY_MAX = 128 * 1024;
export const EARLIEST = -2, LATEST = -1;
export const TOPIC = 2, BROKER = 4, GROUP = 32; // kinds of things that have configs
export const sum = (all, of) => all.reduce((n, x) => n + of(x), 0);

// An error is marked as unreachable if it says nothing about the data that was requested.
const unreachable = (text, status) => Object.assign(new Error(text), { unreachable: true, status });

export async function post(what, body = {}, signal = undefined) {
	const headers = { 'Content-Type': 'application/json' };
	if (sessionStorage.session)
		headers.Authorization = 'Bearer ' + sessionStorage.session;
	let got, answer;
	try {
		got = await fetch('ask/' + what, { method: 'POST', headers, body: JSON.stringify(body), signal });
		answer = await got.json();
	} catch {
		throw unreachable(got ? `The node responded with HTTP ${got.status} ${got.statusText}.` : 'The node is not responding.');
	}
	if (!got.ok)
		throw got.status >= 500 ? unreachable(answer.error, got.status) : Object.assign(new Error(answer.error), { status: got.status });
	return answer;
}

// Returns a function that runs tasks in order, at most that many at a time.
export function limiter(free) {
	const waiting = [];
	return async task => {
		if (free-- <= 0)
			await new Promise(go => waiting.push(go));
		try {
			return await task();
		} finally {
			free++;
			waiting.shift()?.();
		}
	};
}

// Requests to a hung broker must not take all of the browser's connections. So each broker gets two at a time, and
// none while status.js reports it as down.
const lanes = new Map();
let entry, down = new Map();

// Sets the broker for requests that any broker can serve, and the brokers that are down, each with its state.
export function route(anyBroker, downBrokers) {
	entry = anyBroker;
	down = downBrokers;
	for (const broker of down.keys()) {
		lanes.get(broker)?.cancel.abort();
		lanes.delete(broker);
	}
}

export const isAboutDownBroker = message => down.has(Number(/^Cannot query broker (\d+):/.exec(message)?.[1]));

export async function ask(what, named, request) {
	const broker = named ?? entry, isDown = () => unreachable(`Cannot query broker ${broker}: ${down.get(broker) ?? 'not responding'}.`);
	if (down.has(broker))
		throw isDown();
	const { run, cancel: { signal } } = lanes.get(broker) ?? lanes.set(broker, { run: limiter(2), cancel: new AbortController() }).get(broker);
	const send = () => post(what, { broker, request }, signal).catch(error => Promise.reject(signal.aborted ? isDown() : error));
	return named === undefined ? send() : run(send);
}

// Sends an action. It is never cancelled or repeated.
export async function act(what, broker, request) {
	const body = { broker: broker ?? entry, request };
	if (new Blob([JSON.stringify(body)]).size > BODY_MAX)
		throw new Error(`The request is larger than ${BODY_MAX / 1024} KiB, the limit of the web console. Nothing was changed.`);
	return post(what, body).catch(error => Promise.reject(error.status ? error
		: new Error(`${error.message} The change may have been made, so check before you try again.`)));
}

let errors;
export const errorName = async code => (errors ??= await post('errors'))[code] ?? code;

// Throws what an error code means.
export async function good(part, what) {
	if (!part.error_code)
		return part;
	const name = await errorName(part.error_code);
	const denied = /AUTHORIZATION/.test(name);
	throw Object.assign(new Error(denied ? `You are not authorized to view ${what} (${name}).` : `Cannot show ${what}: ${name}.`), { denied });
}

function* slices(all, size) {
	for (let i = 0; i < all.length; i += size)
		yield all.slice(i, i + size);
}

export function grouped(all, keys) {
	const by = new Map();
	for (const x of all)
		for (const key of [keys(x)].flat())
			(by.get(key) ?? by.set(key, []).get(key)).push(x);
	return by;
}

// Each broker is asked about its things, a slice at a time. One that fails leaves gaps, and a line in troubles.
function atBrokers(things, brokers, size, troubles, one) {
	return Promise.all([...grouped(things, brokers)].map(async ([broker, its]) => {
		try {
			for (const some of broker < 0 ? [] : slices(its, size))
				await one(broker, some);
		} catch (e) {
			troubles.push(e.message);
		}
	}));
}

// How fast a number grows, from one look to the next.
const past = new Map();
export const forgetRates = () => past.clear();
function pace(key, n) {
	const now = performance.now(), was = past.get(key);
	if (n === undefined || Number.isNaN(n))
		return {};
	if (was && now - was.at < 900)
		return was;
	const rate = was && now - was.at < 120000 ? Math.max(n - was.n, 0) * 1000 / (now - was.at) : undefined;
	past.set(key, { n, at: now, rate });
	return past.get(key);
}

// --- the cluster

// From the node's own metadata, so it works while no broker responds.
export async function cluster() {
	const c = await post('cluster');
	return { ...c, alive: c.brokers.filter(b => !b.is_fenced).map(b => b.broker_id) };
}

export async function quorum() {
	const q = await good(await ask('DescribeQuorum', undefined,
		{ topics: [{ topic_name: '__cluster_metadata', partitions: [{ partition_index: 0 }] }] }), 'the quorum');
	return { ...await good(q.topics[0].partitions[0], 'the quorum'), nodes: q.nodes ?? [] };
}

export const features = async () => (await ask('ApiVersions', undefined,
	{ client_software_name: 'rookery-page', client_software_version: '1' })).finalized_features;

// Failed reads and writes per second, and their share of all, summed over the brokers that report them.
export async function failures(brokers) {
	const reports = await Promise.all(brokers.map(id => ask('DescribeProblems', id, {}).catch(() => {})));
	const total = field => {
		const rates = reports.filter(r => r && !r.error_code).map(r => pace(`${field} ${r.node_id}`, r[field]).rate);
		return rates.length > 0 ? sum(rates, n => n) : NaN;
	};
	const of = field => ({ rate: total('failed_' + field), all: total(field) });
	return { writes: of('produces'), reads: of('fetches') };
}

export const disks = async broker => (await good(await ask('DescribeLogDirs', broker, { topics: [] }), 'disks')).results;

export async function configs(resource_type, resource_name, broker) {
	const got = await ask('DescribeConfigs', broker,
		{ resources: [{ resource_type, resource_name, configuration_keys: null }], include_documentation: true, include_synonyms: true });
	return (await good(got.results[0], 'these configs')).configs;
}

export const alterConfigs = async (resource_type, resource_name, configs, validate_only = false) => (await act('IncrementalAlterConfigs',
	undefined, { resources: [{ resource_type, resource_name, configs }], validate_only })).responses[0];

// --- topics

// Those of these names, or all; soFar hears of each page.
export async function topics(names, soFar) {
	const all = new Map();
	for (const some of names ? slices(names, NAMED) : [[]]) {
		let cursor = null;
		do {
			const page = await ask('DescribeTopicPartitions', undefined,
				{ topics: some.map(name => ({ name })), response_partition_limit: PAGE, cursor });
			for (const t of page.topics) {
				const parts = t.partitions.map(p => ({ topic: t.name, index: p.partition_index, leader: p.leader_id,
					replicas: p.replica_nodes, isr: p.isr_nodes, offline: p.offline_replicas }));
				if (all.has(t.name))
					all.get(t.name).parts.push(...parts);
				else
					all.set(t.name, { name: t.name, id: t.topic_id, internal: t.is_internal, error_code: t.error_code, parts });
			}
			cursor = page.next_cursor;
			if (cursor)
				soFar?.([...all.values()]);
		} while (cursor);
	}
	return [...all.values()];
}

export const topic = async name => good((await topics([name]))[0], 'this topic');

// Gives each partition its offset at that time, as part[field].
export function offsets(parts, timestamp, field, troubles) {
	return atBrokers(parts, p => p.leader, NAMED, troubles, async (broker, some) => {
		const by = grouped(some, p => p.topic);
		const got = await ask('ListOffsets', broker, { replica_id: -1, topics: [...by].map(([name, its]) =>
			({ name, partitions: its.map(p => ({ partition_index: p.index, timestamp })) })) });
		for (const t of got.topics)
			for (const p of t.partitions.filter(p => !p.error_code))
				by.get(t.name).find(q => q.index === p.partition_index)[field] = p.offset;
	});
}

// Calls found with each of those brokers and some of its logs. A replica that moves to another directory has two.
function logs(parts, brokers, troubles, found) {
	return atBrokers(parts, p => p.replicas.filter(b => brokers.includes(b)), NAMED, troubles, async (broker, some) => {
		const by = grouped(some, p => p.topic);
		const got = await ask('DescribeLogDirs', broker,
			{ topics: [...by].map(([topic, its]) => ({ topic, partitions: its.map(p => p.index) })) });
		found(broker, got.results.flatMap(dir => dir.topics.flatMap(t => t.partitions.map(p => ({ dir: dir.log_dir,
			part: by.get(t.name).find(q => q.index === p.partition_index), bytes: p.partition_size, future: p.is_future_key })))));
	});
}

const sizes = (parts, alive, troubles) => logs(parts, alive, troubles, (_, some) => {
	for (const { part, bytes } of some) {
		part.bytes = Math.max(part.bytes ?? 0, bytes);
		part.stored = (part.stored ?? 0) + bytes;
	}
});

// The replicas that move between the log directories of those brokers. The controller does not know of them.
export async function directoryMoves(all, brokers) {
	const list = [], troubles = [];
	await logs(all.flatMap(t => t.parts), brokers, troubles, (broker, some) => {
		for (const to of some.filter(log => log.future)) {
			const from = some.find(log => log.part === to.part && !log.future), { topic, index } = to.part;
			const bytes_left = Math.max(from?.bytes - to.bytes, 0), { rate } = pace(`move ${broker} ${topic} ${index}`, -bytes_left);
			list.push({ topic, index, broker, from: from?.dir, to: to.dir, bytes_left, time_left_ms: rate ? 1000 * bytes_left / rate : -1 });
		}
	});
	return { list, troubles };
}

// Copies of the topics, with offsets, sizes and rates. What is not known of one partition is NaN for its topic.
export async function measured(all, c) {
	const list = all.map(t => ({ ...t, parts: t.parts.map(p => ({ ...p })) }));
	const parts = list.flatMap(t => t.parts), troubles = [];
	await Promise.all([offsets(parts, EARLIEST, 'start', troubles).then(() => offsets(parts, LATEST, 'end', troubles)),
		c.described && sizes(parts, c.alive, troubles)]);
	for (const t of list) {
		t.messages = sum(t.parts, p => p.end - p.start);
		t.bytes = sum(t.parts, p => p.bytes);
		t.stored = sum(t.parts, p => p.stored);
		t.pace = pace('end ' + t.id, sum(t.parts, p => p.end));
		t.growth = pace('bytes ' + t.id, t.bytes);
	}
	return { list, by: new Map(list.map(t => [t.name, t])), troubles };
}

// --- groups

export async function groups(c) {
	const list = new Map(), troubles = [];
	await atBrokers(c.alive, b => b, 1, troubles, async broker => {
		for (const g of (await good(await ask('ListGroups', broker, {}), `the groups of broker ${broker}`)).groups)
			list.set(g.group_id, { name: g.group_id, type: (g.group_type ?? 'classic').toLowerCase(), protocol: g.protocol_type,
				state: g.group_state, broker });
	});
	return { list: [...list.values()], troubles };
}

// What the leader of a classic group of consumers gave a member: a version, then topics with their partitions.
function classicAssignment(hex) {
	const bytes = Uint8Array.from(hex.match(/../g) ?? [], x => parseInt(x, 16)), view = new DataView(bytes.buffer), all = [];
	let at = 2;
	const int = () => view.getInt32((at += 4) - 4);
	try {
		for (let n = int(); n > 0; n--) {
			const len = view.getUint16(at), partitions = [];
			const topic_name = new TextDecoder().decode(bytes.subarray(at + 2, at += 2 + len));
			for (let k = int(); k > 0; k--)
				partitions.push(int());
			all.push({ topic_name, partitions });
		}
	} catch {
		return []; // a client's own bytes, or none yet
	}
	return all;
}

const KINDS = {
	classic: ['DescribeGroups', (m, g) => g.protocol_type === 'consumer' ? classicAssignment(m.member_assignment) : []],
	consumer: ['ConsumerGroupDescribe', m => m.assignment.topic_partitions],
	share: ['ShareGroupDescribe', m => m.assignment.topic_partitions],
	streams: ['StreamsGroupDescribe', (m, g) => m.assignment.active_tasks.flatMap(task => {
		const sub = g.topology?.subtopologies?.find(s => s.subtopology_id === task.subtopology_id);
		return [...sub?.source_topics ?? [], ...sub?.repartition_source_topics.map(t => t.name) ?? []]
			.map(topic_name => ({ topic_name, partitions: task.partitions }));
	})],
};

async function members(broker, type, some) {
	const [what, assignment] = KINDS[type], names = some.map(g => g.name);
	const got = await ask(what, broker, type === 'classic' ? { groups: names } : { group_ids: names });
	for (const d of got.groups.filter(d => !d.error_code))
		Object.assign(some.find(g => g.name === d.group_id), { assignor: d.assignor_name ?? d.protocol_data,
			members: d.members.map(m => ({ ...m, has: assignment(m, d) })) });
}

async function positions(broker, type, some) {
	const got = await ask(type === 'share' ? 'DescribeShareGroupOffsets' : 'OffsetFetch', broker,
		{ groups: some.map(g => ({ group_id: g.name, topics: null })) });
	for (const d of got.groups.filter(d => !d.error_code))
		some.find(g => g.name === d.group_id).parts = d.topics.flatMap(t => t.partitions.filter(p => !p.error_code).map(p =>
			({ topic: t.name ?? t.topic_name, index: p.partition_index, offset: p.committed_offset ?? p.start_offset, lag: p.lag })));
}

// Copies of the groups, with members, offsets and lag. As in `rookery consumer-groups --describe`, a group's partitions
// are those that it has committed or been assigned.
export async function lagging(all) {
	const list = all.map(g => ({ ...g })), troubles = [], key = p => p.index + ' ' + p.topic;
	await atBrokers(list.filter(g => g.type in KINDS), g => g.broker, 25, troubles, async (broker, some) => {
		for (const [type, its] of grouped(some, g => g.type))
			await Promise.all([members(broker, type, its), positions(broker, type, its)]);
	});
	const known = list.filter(g => g.parts);
	for (const g of known) {
		const owners = grouped((g.members ?? []).flatMap(m => m.has.flatMap(t =>
			t.partitions.map(index => ({ topic: t.topic_name, index, client: m.client_id })))), key);
		const assigned = [...owners.values()].map(([{ topic, index }]) => ({ topic, index, offset: -1 }));
		g.parts = [...new Map([...assigned, ...g.parts].map(p => [key(p), p])).values()];
		for (const p of g.parts)
			p.clients = owners.get(key(p))?.map(o => o.client) ?? [];
	}
	const used = known.flatMap(g => g.parts), read = new Set(used.map(key)), unread = new Set(used.filter(p => p.offset < 0).map(key));
	const parts = (await topics([...new Set(used.map(p => p.topic))])).flatMap(t => t.parts).filter(p => read.has(key(p)));
	await offsets(parts.filter(p => unread.has(key(p))), EARLIEST, 'start', troubles);
	await offsets(parts, LATEST, 'end', troubles);
	const logs = new Map(parts.map(p => [key(p), p]));
	for (const p of used) {
		p.end = logs.get(key(p))?.end;
		p.unread = p.offset < 0 ? p.end - logs.get(key(p))?.start : 0;
		// A share group's lag is its broker's to tell: records behind its start may be done with.
		p.lag = p.offset < 0 ? undefined : p.lag >= 0 ? p.lag : Math.max(p.end - p.offset, 0);
	}
	for (const g of known) {
		const begun = g.parts.filter(p => p.offset >= 0);
		Object.assign(g, lagOf(g.parts));
		g.pace = pace('group ' + g.name, begun.length > 0 ? sum(begun, p => p.offset) : undefined);
	}
	return { list, by: new Map(list.map(g => [g.name, g])), troubles };
}

// A partition without a committed offset has no lag, because only its consumer knows where it starts. unread counts the
// messages of such partitions, so the true lag is from lag to lag + unread.
export const lagOf = parts => parts.length === 0 ? {} : { lag: sum(parts, p => p.lag ?? 0), unread: sum(parts, p => p.unread) };
