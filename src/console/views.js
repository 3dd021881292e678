// views.js - the views of the cluster, its brokers, topics and groups.
import { topicActions, topicsActions } from './actions.js';
import { addressesCard } from './addresses.js';
import * as ask from './ask.js';
import { sum } from './ask.js';
import { charts, samples } from './charts.js';
import { openFindings } from './doctor.js';
import { SELDOM_MS, brokerLink, cache, failed, needs, partsOf, slower, tabs, theCluster, theGroups, theTopics, topicTab,
	topicTabs, view, want } from './frame.js';
import { mirrorMarks } from './mirrors.js';
import { groupActions } from './reset.js';
import { address, button, bytes, card, configValue, count, empty, h, inUnits, known, link, matching, paged, pagedTable, rate,
	search, table, tag, tiles } from './show.js';
import { tieringTiles } from './tiering.js';
import { endpoint, interBroker, stateOf, stateTag } from './status.js';

const FEW = 2000;
const allMeasured = (c, all) => c && all && cache.get('topics').at && want('measured', () => ask.measured(all, c), slower(partsOf(all)));

const offline = p => p.leader < 0, behind = p => p.isr.length < p.replicas.length;
// The metadata does not show a broker's failure until the controller has fenced it.
const failing = id => stateOf(id).failing, doubtful = id => failing(id) || stateOf(id).pending;
const health = parts => parts.some(offline) ? tag('offline', 'bad') : parts.some(p => failing(p.leader)) ? tag('leader unavailable', 'bad')
	: parts.some(behind) ? tag('under-replicated', 'warn.current') : parts.some(p => p.isr.some(failing)) ? tag('replica unavailable', 'warn')
		: parts.some(p => p.isr.some(doubtful)) ? tag('unknown') : tag('in sync', 'good.current');
const alarm = (label, n, mood, unsure) => [label, n === 0 && unsure ? 'unknown' : count(n), { mood: (n > 0 ? mood : unsure ? 'dim' : '') + '.current' }];
const heading = (title, actions) => h('div.heading', title, actions);
const perSecond = n => bytes(n, '/s');

// --- the cluster

function diskRows(c, ids) {
	return ids.filter(id => !stateOf(id).down).flatMap(id => (want('disks ' + id, () => ask.disks(id), SELDOM_MS) ?? [])
		.map(d => ({ ...d, id })));
}

function disksCard(c, ids) {
	const used = d => {
		const share = 1 - d.usable_bytes / d.total_bytes;
		return d.error_code ? tag('failed', 'bad') : d.total_bytes > 0 && [h('progress.' + (share > .9 ? 'bad' : share > .8 ? 'warn' : 'good'),
			{ value: share.toFixed(3) }), Math.round(share * 100) + '%'];
	};
	return card('disks', 'Disks', null, !c.described ? needs('Describe on the cluster') : table([
		['Broker', d => brokerLink(d.id)], ['Directory', d => [h('code', d.log_dir), d.is_cordoned && [' ', tag('cordoned', 'warn')]]],
		['Used', used, 'line'], ['Free', d => bytes(d.usable_bytes), 'n'], ['Size', d => bytes(d.total_bytes), 'n'],
	], diskRows(c, ids), 'No log directories reported yet.'));
}

function quorumCard(c) {
	if (!c.described)
		return card('quorum', 'Metadata quorum', null, needs('Describe on the cluster'));
	if (cache.get('hello').value.health.stale)
		return card('quorum', 'Metadata quorum', null, empty('This node is not in step with a leader of the quorum.'));
	const q = want('quorum', ask.quorum), now = q?.current_voters.find(v => v.replica_id === q.leader_id)?.last_fetch_timestamp;
	const role = v => v.replica_id === q.leader_id ? tag('leader', 'good') : tag(q.observers.includes(v) ? 'observer' : 'voter');
	const heard = v => v.last_fetch_timestamp < 0 ? tag('never', 'warn')
		: h('span' + (now - v.last_fetch_timestamp > 5000 ? '.bad' : ''), (Math.max(now - v.last_fetch_timestamp, 0) / 1000).toFixed(1), ' s ago');
	return card('quorum', 'Metadata quorum', q && h('span.dim', `epoch ${q.leader_epoch}, high watermark ${count(q.high_watermark)}`),
		failed('quorum') || table([
			['Node', v => v.replica_id], ['Role', role],
			['Address', v => q.nodes.find(n => n.node_id === v.replica_id)?.listeners.map(l => `${l.host}:${l.port}`).join(', ')],
			['Lag', v => count(v.log_end_offset < 0 ? undefined : Math.max(q.high_watermark - v.log_end_offset, 0)), 'n'],
			['Last fetch', heard, 'n'],
		], q && [...q.current_voters, ...q.observers]));
}

function loadOf(parts) {
	const load = new Map();
	for (const p of parts)
		for (const id of p.replicas) {
			const its = load.get(id) ?? load.set(id, { leads: 0, has: 0, lags: 0 }).get(id);
			its.has++;
			its.leads += p.leader === id;
			its.lags += !p.isr.includes(id);
		}
	return id => load.get(id) ?? { leads: 0, has: 0, lags: 0 };
}

const failureTile = (label, f) => [label,
	[rate(f?.rate), f?.rate > 0 && h('small', ` (${Math.ceil(100 * f.rate / Math.max(f.all, f.rate))}%)`)],
	{ mood: (f?.rate > 0 ? 'bad' : '') + '.current' }];

function clusterView() {
	const c = theCluster(), all = theTopics(), parts = all?.flatMap(t => t.parts);
	if (!c)
		return failed('cluster') || empty('Loading…');
	const load = loadOf(parts ?? []), m = parts?.length <= FEW ? allMeasured(c, all) : undefined;
	const busy = m?.list.filter(t => t.pace.rate > 0).sort((a, b) => b.pace.rate - a.pace.rate);
	const serving = c.alive.filter(id => !failing(id)).length, groups = theGroups(c);
	const failures = c.described && want('failures', () => ask.failures(c.alive), slower(100 * c.alive.length));
	const total = of => m.troubles.length === 0 && m.list.some(t => known(of(t))) ? sum(m.list, t => of(t) ?? 0) : undefined;
	return [h('h1', 'Cluster', h('small', c.id)),
		tiles(['Brokers', c.alive.some(id => stateOf(id).pending) ? 'unknown' : `${serving} of ${c.brokers.length}`,
			{ mood: (serving < c.brokers.length ? 'bad' : '') + '.current' }],
		['Topics', count(all?.length)], ['Partitions', count(parts?.length)],
		alarm('Under-replicated', parts?.filter(behind).length, 'warn', parts?.some(p => p.isr.some(doubtful))),
		alarm('Offline', parts?.filter(offline).length, 'bad', parts?.some(p => p.leader >= 0 && doubtful(p.leader))),
		['Groups', count(groups?.troubles.length ? undefined : groups?.list.length), { mood: 'current' }],
		m && ['Messages/s', rate(total(t => t.pace.rate)), { mood: 'current' }],
		c.described && failureTile('Failed writes/s', failures?.writes), c.described && failureTile('Failed reads/s', failures?.reads)),
		c.described && openFindings(),
		card('brokers', 'Brokers', null, table([
			['Broker', b => brokerLink(b.broker_id)], ['State', b => stateTag(b.broker_id)],
			['Inter-broker address', b => endpoint(interBroker(b))], ['Rack', b => b.rack || '–'],
			['Leaders', b => count(parts && load(b.broker_id).leads), 'n'], ['Replicas', b => count(parts && load(b.broker_id).has), 'n'],
			['Out of sync', b => h('span.current' + (load(b.broker_id).lags ? '.warn' : ''),
				failing(b.broker_id) && !load(b.broker_id).lags ? 'unknown' : count(parts && load(b.broker_id).lags)), 'n'],
		], c.brokers)),
		h('div', m && charts(['throughput', 'Messages per second', samples('messages', m, total(t => t.pace.rate)), rate],
			c.described && ['growth', 'Growth', samples('growth', m, total(t => t.growth.rate)), perSecond])),
		addressesCard(c), disksCard(c, c.alive), quorumCard(c),
		busy?.length > 0 && card('busy', 'Busiest topics', null, table([['Topic', t => link('topic', t.name)],
			['Messages/s', t => rate(t.pace.rate), 'n'], ['Growth', t => bytes(t.growth.rate, '/s'), 'n'], ['Size', t => bytes(t.bytes), 'n'],
		], busy.slice(0, 5))),
		h('p', want('features', ask.features, 6 * SELDOM_MS)?.map(f => [tag(`${f.name} ${f.max_version_level}`), ' ']))];
}

const SOURCES = { 1: 'topic', 2: 'broker', 3: 'cluster', 4: 'file', 8: 'group' };

function configsCard(kind, name, broker) {
	const key = `configs ${kind} ${name}`, all = want(key, () => ask.configs(kind, name, broker), SELDOM_MS);
	const set = k => k.config_source in SOURCES, rank = k => set(k) ? k.config_source % 8 : 8; // its own first
	return card('configs', 'Configs', search('Find a config'), failed(key) || pagedTable([
		['Name', k => h('code', { title: k.documentation ?? undefined }, k.name), 'line'],
		['Value', k => k.is_sensitive ? tag('hidden') : k.value === null ? h('span.dim', 'null') : configValue(k)],
		['Meaning', k => h('span.dim', inUnits(k)), 'line'],
		['Source', k => set(k) ? tag(SOURCES[k.config_source], 'good') : h('span.dim', 'default'), 'line'],
	], all && matching(all).toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1)), 'No matching configs.'));
}

function brokerView({ name }) {
	const c = theCluster(), b = c?.brokers.find(b => String(b.broker_id) === name), all = theTopics();
	if (!b)
		return empty(c ? 'Broker not found.' : 'Loading…');
	const load = all && loadOf(all.flatMap(t => t.parts))(b.broker_id);
	return [h('h1', 'Broker ' + name, h('small', b.rack ? `rack ${b.rack}` : '')),
		tiles(['State', stateOf(b.broker_id).text, { mood: stateOf(b.broker_id).mood + '.current' }], ['Leaders', count(load?.leads)],
			['Replicas', count(load?.has)], alarm('Out of sync', load?.lags, 'warn', failing(b.broker_id))),
		addressesCard(c, b.broker_id), !stateOf(b.broker_id).down && [disksCard(c, [b.broker_id]), configsCard(ask.BROKER, name, b.broker_id)]];
}

// --- topics

// Only the rows in sight are measured, unless all are to be sorted by what is measured.
function topicsView({ sort, internal }) {
	const c = theCluster(), all = theTopics();
	let m = ['Messages', 'Messages/s', 'Growth', 'Size'].includes(sort) ? allMeasured(c, all) ?? null : undefined;
	const of = t => m?.by.get(t.name), number = (title, value, shown) => [title, t => shown(value(of(t))), 'n', t => value(of(t))];
	const columns = [
		['Topic', t => [link('topic', t.name), t.internal && tag('internal'), mirrorMark(t.name)], '', t => t.name],
		['State', t => health((of(t) ?? t).parts), '', t => t.parts.some(offline) ? 0 : t.parts.some(behind) ? 1 : 2],
		['Partitions', t => count(t.parts.length), 'n', t => t.parts.length],
		['Replicas', t => count(t.parts[0]?.replicas.length), 'n', t => t.parts[0]?.replicas.length],
		number('Messages', t => t?.messages, count), number('Messages/s', t => t?.pace.rate, rate),
		number('Growth', t => t?.growth.rate, n => bytes(n, '/s')), number('Size', t => t?.bytes, bytes),
	];
	const listed = all && matching(all).filter(t => internal || !t.internal), [rows, foot] = paged(columns, listed);
	const names = rows?.map(t => t.name), mirrorMark = mirrorMarks(c, names);
	if (m === undefined && c && names?.length)
		m = want('some ' + names, async () => ask.measured((await ask.topics(names)).filter(t => !t.error_code), c), slower(partsOf(rows)));
	return [heading(h('h1', 'Topics', h('small', count(listed?.length), m === null && ', loading statistics…')), topicsActions()),
		h('section', { id: 'topics' }, h('div.bar', search('Find a topic'), h('span.grow'),
			button('Internal topics', { internal: internal ? undefined : 1, page: undefined }, internal)),
		failed('topics') || table(columns, rows, all?.length ? 'No matching topics.' : 'No topics exist, or you are not authorized to view them.'), foot)];
}

function partitionsCard(t) {
	const replica = p => id => tag(String(id), p.offline.includes(id) || failing(id) ? 'bad' : !p.isr.includes(id) ? 'warn' : doubtful(id) ? 'dim' : 'good');
	return card('partitions', 'Partitions', null, pagedTable([
		['Partition', p => h('a', { href: address({ view: 'topic', name: t.name, tab: 'messages', partition: p.index }) }, p.index), '', p => p.index],
		['State', p => health([p])], ['Leader', p => brokerLink(p.leader), '', p => p.leader], ['Replicas', p => p.replicas.map(replica(p))],
		['Start offset', p => count(p.start), 'n'], ['End offset', p => count(p.end), 'n'],
		['Messages', p => count(p.end - p.start), 'n', p => p.end - p.start], ['Size', p => bytes(p.bytes), 'n', p => p.bytes],
	], t.parts));
}

function readersCard(c, name) {
	const all = theGroups(c)?.list, m = all && want('lagging', () => ask.lagging(all), slower(10 * all.length));
	const its = g => g.parts?.filter(p => p.topic === name) ?? [];
	return card('readers', 'Groups that consume this topic', null, pagedTable([['Group', g => link('group', g.name)], ['Type', kind], ['State', state],
		['Lag in this topic', g => lagText(ask.lagOf(its(g))), 'n']], m?.list.filter(g => its(g).length), 'No group consumes this topic.'));
}

function topicView(where) {
	const c = theCluster(), { name = '', tab } = where, key = 'topic ' + name;
	const t = c && want(key, async () => ask.measured([await ask.topic(name)], c), slower(partsOf(cache.get(key)?.value?.list ?? [])))?.list[0];
	if (!t)
		return [h('h1', name), failed(key) || empty('Loading…')];
	const rates = [['throughput', 'Messages per second', samples('messages ' + t.id, t, t.pace.rate), rate],
		c.described && ['growth', 'Growth', samples('growth ' + t.id, t, t.growth.rate), perSecond]];
	return [heading(h('h1', name, h('small', t.id), health(t.parts), mirrorMarks(c, [name])(name)), topicActions(t)),
		tiles(['Partitions', count(t.parts.length)], ['Messages', count(t.messages)], ['Messages/s', rate(t.pace.rate), { mood: 'current' }],
			['Size', bytes(t.bytes)], ['Size of all replicas', bytes(t.stored)], ['Growth', bytes(t.growth.rate, '/s')], ...tieringTiles(c, t)),
		tabs(...[...topicTabs.keys()].sort((a, b) => topicTabs.get(a).order - topicTabs.get(b).order)),
		(tab ?? 'partitions') === 'partitions' && charts(...rates),
		(topicTabs.get(tab) ?? topicTabs.get('partitions')).draw(t, where)];
}

// --- groups

const kind = g => g.type + (g.type === 'classic' && g.protocol && g.protocol !== 'consumer' ? `, ${g.protocol}` : '');
const lagText = g => !known(g?.lag + g?.unread) ? count() : g.unread > 0 ? `${count(g.lag)} to ${count(g.lag + g.unread)}` : count(g.lag);
const mostLag = g => g?.lag + g?.unread;
const state = g => tag(g.state, g.state === 'Stable' ? 'good' : g.state === 'Empty' ? 'dim' : 'warn');

function groupsView({ sort }) {
	const all = theGroups(theCluster())?.list;
	let m = all && ['Members', 'Messages/s', 'Lag'].includes(sort) ? want('lagging', () => ask.lagging(all), slower(10 * all.length)) ?? null
		: undefined;
	const of = g => m?.by.get(g.name), number = (title, value, shown) => [title, g => shown(value(of(g))), 'n', g => value(of(g))];
	const read = g => [...new Set(of(g)?.parts?.map(p => p.topic))];
	const columns = [
		['Group', g => link('group', g.name), '', g => g.name], ['Type', kind, 'line', kind], ['State', state, '', g => g.state],
		['Topics', g => [read(g).slice(0, 3).map((t, i) => [i > 0 && ', ', link('topic', t)]), read(g).length > 3 && ` and ${read(g).length - 3} more`]],
		number('Members', g => g?.members?.length, count), number('Messages/s', g => g?.pace?.rate, rate),
		['Lag', g => lagText(of(g)), 'n', g => mostLag(of(g))],
	];
	const listed = all && matching(all).toSorted((a, b) => a.name < b.name ? -1 : 1), [rows, foot] = paged(columns, listed);
	if (m === undefined && rows?.length)
		m = want('lag ' + JSON.stringify(rows.map(g => g.name)), () => ask.lagging(rows));
	return [h('h1', 'Groups', h('small', count(listed?.length), m === null && ', loading statistics…')),
		h('section', { id: 'groups' }, h('div.bar', search('Find a group')),
			table(columns, rows, all?.length ? 'No matching groups.' : 'No groups exist, or you are not authorized to view them.'), foot)];
}

function groupView({ name = '', tab }) {
	const groups = theGroups(theCluster()), all = groups?.list, listed = all?.find(g => g.name === name);
	const g = listed && want('group ' + name, () => ask.lagging([listed]))?.list[0];
	if (!g)
		return [h('h1', name), empty(!all || listed ? 'Loading…' : groups.troubles.length > 0 ? 'The group was not found, but its coordinator may be unavailable.'
			: 'The group does not exist, or you are not authorized to view it.')];
	const offsets = () => card('offsets', 'Offsets', g.unread > 0 && h('span.dim',
		`Partitions without an offset hold ${count(g.unread)} messages, which the group may still have to read.`), pagedTable([
		['Topic', p => link('topic', p.topic), '', p => p.topic], ['Partition', p => p.index, 'n', p => p.index], ['Client ID', p => p.clients.join(', ') || '–'],
		[g.type === 'share' ? 'Start offset' : 'Committed offset', p => p.offset < 0 ? '–' : h('a',
			{ href: address({ view: 'topic', name: p.topic, tab: 'messages', partition: p.index, from: p.offset }) }, count(p.offset)), 'n'],
		['End offset', p => count(p.end), 'n'], ['Lag', p => count(p.lag), 'n', p => p.lag],
	], (g.parts ?? []).toSorted((a, b) => (a.topic > b.topic) - (a.topic < b.topic) || a.index - b.index), 'The group has no committed offsets.'));
	const members = () => card('members', 'Members', null, pagedTable([
		['Client ID', m => m.client_id], ['Host', m => m.client_host.replace(/^\//, ''), 'line'],
		['Member', m => h('code', m.instance_id ?? m.group_instance_id ?? m.member_id)],
		['Assignment', m => m.has.map(t => h('div', link('topic', t.topic_name), ' ', t.partitions.toSorted((a, b) => a - b).join(', ')))],
	], g.members ?? [], 'The group has no members.'));
	const trends = [['lag', g.unread > 0 ? 'Lag, at most' : 'Lag', samples('lag ' + name, g, mostLag(g)), count],
		['throughput', 'Messages consumed per second', samples('consumed ' + name, g, g.pace?.rate), rate]];
	return [heading(h('h1', name, h('small', kind(g), g.assignor && `, assignor ${g.assignor}`), state(g)), groupActions(g)),
		tiles(['Lag', lagText(g)], ['Messages/s', rate(g.pace?.rate), { mood: 'current' }], ['Members', count(g.members?.length)],
			['Coordinator', brokerLink(g.broker)]),
		tabs('offsets', 'members', 'configs'),
		tab === 'members' ? members() : tab === 'configs' ? configsCard(ask.GROUP, name, g.broker) : [charts(...trends), offsets()]];
}

view('cluster', clusterView, { title: 'Cluster', order: 10 });
view('broker', brokerView, { under: 'cluster' });
view('topics', topicsView, { title: 'Topics', order: 20 });
view('topic', topicView, { under: 'topics' });
view('groups', groupsView, { title: 'Groups', order: 30 });
view('group', groupView, { under: 'groups' });
topicTab('partitions', partitionsCard, 10);
topicTab('groups', t => readersCard(theCluster(), t.name), 30);
topicTab('configs', t => configsCard(ask.TOPIC, t.name), 40);
