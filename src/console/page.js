// page.js - the views. Each is drawn anew from what is known whenever something has come; what it wants and does not
// have, or has had for too long, is asked for on the way. So a broker that does not answer holds up nothing else.
import * as ask from './ask.js';
import { sum } from './ask.js';
import { address, brief, button, bytes, card, changed, count, decoded, empty, h, here, inFull, known, link, matching, morph,
	paged, pagedTable, rate, search, table, tag, tiles, time } from './show.js';

const FRESH_MS = 2000, SELDOM_MS = 10000, MESSAGES = 50, FEW = 2000;
const cache = new Map(), opened = new Set();
let live = true, troubles, refusal, due, stale = 0; // stale: when something in sight is to be asked for again

// What is known under that key; undefined: nothing yet. load gets what was known before, and a function for results
// that are not whole yet. The longer it takes, the less often it is done.
function want(key, load, ms = FRESH_MS) {
	const e = cache.get(key) ?? cache.set(key, {}).get(key), now = e.wanted = performance.now();
	const again = e.busy ? Infinity : e.at === undefined ? 0 : !live ? Infinity
		: e.at + (e.error?.denied ? SELDOM_MS : e.error ? Math.min(ms, SELDOM_MS) : Math.max(ms, 3 * e.took)); // denials are logged
	if (now < again) {
		stale = Math.min(stale, again);
	} else {
		e.busy = true;
		load(e.value, part => e.at === undefined && soon(e.value = part)).then(value => {
			Object.assign(e, { value, error: undefined });
		}, error => {
			Object.assign(e, { value: undefined, error });
			if (error.status === 401 && key !== 'hello')
				cache.delete('hello');
		}).then(() => soon(Object.assign(e, { busy: false, at: performance.now(), took: performance.now() - now })));
	}
	for (const text of e.error ? [e.error.message] : e.value?.troubles ?? [])
		troubles.add(text);
	return e.value;
}

const failed = key => cache.get(key)?.error && empty('Not available.');
const slower = things => FRESH_MS + 3 * things;
const partsOf = topics => sum(topics, t => t.parts.length);
const theCluster = () => want('cluster', ask.cluster);
const theGroups = c => c && want('groups', () => ask.groups(c), slower(cache.get('groups')?.value?.list.length ?? 0));
const theTopics = () => want('topics', (_, soFar) => ask.topics(undefined, soFar), slower(partsOf(cache.get('topics')?.value ?? [])));
const allMeasured = (c, all) => c && all && cache.get('topics').at && want('measured', () => ask.measured(all, c), slower(partsOf(all)));

const offline = p => p.leader < 0, behind = p => p.isr.length < p.replicas.length;
const health = parts => parts.some(offline) ? tag('offline', 'bad') : parts.some(behind) ? tag('under-replicated', 'warn')
	: tag('in sync', 'good');
const brokerLink = id => id < 0 ? tag('none', 'bad') : link('broker', id);
const needs = right => empty(`This requires the permission ${right}.`);
const tabs = (...all) => h('nav', all.map((tab, i) => h('a' + ((here().tab ?? all[0]) === tab ? '.here' : ''),
	{ href: address({ view: here().view, name: here().name, tab: i > 0 ? tab : undefined }) }, tab[0].toUpperCase() + tab.slice(1))));

// --- the cluster

function diskRows(c, ids) {
	return ids.filter(id => c.alive.includes(id)).flatMap(id => (want('disks ' + id, () => ask.disks(id), SELDOM_MS) ?? [])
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

function clusterView() {
	const c = theCluster(), all = theTopics(), parts = all?.flatMap(t => t.parts);
	if (!c)
		return failed('cluster') || empty('Loading…');
	const load = loadOf(parts ?? []), m = parts?.length <= FEW ? allMeasured(c, all) : undefined;
	const busy = m?.list.filter(t => t.pace.rate > 0).sort((a, b) => b.pace.rate - a.pace.rate);
	const alarm = (label, n, mood) => [label, count(n), { mood: n > 0 ? mood : undefined }];
	return [h('h1', 'Cluster', h('small', c.id)),
		tiles(['Brokers', `${c.alive.length} of ${c.brokers.length}`, { mood: c.alive.length < c.brokers.length ? 'bad' : undefined }],
			['Topics', count(all?.length)], ['Partitions', count(parts?.length)],
			alarm('Under-replicated', parts?.filter(behind).length, 'warn'), alarm('Offline', parts?.filter(offline).length, 'bad'),
			['Groups', count(theGroups(c)?.list.length)], m && ['Messages/s', rate(m.list.some(t => known(t.pace.rate)) ? sum(busy, t => t.pace.rate) : undefined)]),
		card('brokers', 'Brokers', null, table([
			['Broker', b => brokerLink(b.broker_id)], ['State', b => b.is_fenced ? tag('fenced', 'bad') : tag('serving', 'good')],
			['Inter-broker address', b => `${b.host}:${b.port}`], ['Rack', b => b.rack ?? '–'],
			['Leaders', b => count(parts && load(b.broker_id).leads), 'n'], ['Replicas', b => count(parts && load(b.broker_id).has), 'n'],
			['Out of sync', b => h('span' + (load(b.broker_id).lags ? '.warn' : ''), count(parts && load(b.broker_id).lags)), 'n'],
		], c.brokers)),
		disksCard(c, c.alive), quorumCard(c),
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
		['Value', k => k.is_sensitive ? tag('hidden') : k.value === null ? h('span.dim', 'null') : h('code', k.value)],
		['Source', k => set(k) ? tag(SOURCES[k.config_source], 'good') : h('span.dim', 'default'), 'line'],
	], all && matching(all).toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1)), 'No matching configs.'));
}

function brokerView({ name }) {
	const c = theCluster(), b = c?.brokers.find(b => String(b.broker_id) === name), all = theTopics();
	if (!b)
		return empty(c ? 'Broker not found.' : 'Loading…');
	const load = all && loadOf(all.flatMap(t => t.parts))(b.broker_id);
	return [h('h1', 'Broker ' + name, h('small', `${b.host}:${b.port}`, b.rack && `, rack ${b.rack}`)),
		tiles(['State', b.is_fenced ? 'fenced' : 'serving', { mood: b.is_fenced ? 'bad' : 'good' }], ['Leaders', count(load?.leads)],
			['Replicas', count(load?.has)], ['Out of sync', count(load?.lags), { mood: load?.lags ? 'warn' : undefined }]),
		!b.is_fenced && [disksCard(c, [b.broker_id]), configsCard(ask.BROKER, name, b.broker_id)]];
}

// --- topics

// Only the rows in sight are measured, unless all are to be sorted by what is measured.
function topicsView({ sort, internal }) {
	const c = theCluster(), all = theTopics();
	let m = ['Messages', 'Messages/s', 'Growth', 'Size'].includes(sort) ? allMeasured(c, all) ?? null : undefined;
	const of = t => m?.by.get(t.name), number = (title, value, shown) => [title, t => shown(value(of(t))), 'n', t => value(of(t))];
	const columns = [
		['Topic', t => [link('topic', t.name), t.internal && tag('internal')], '', t => t.name],
		['State', t => health((of(t) ?? t).parts), '', t => t.parts.some(offline) ? 0 : t.parts.some(behind) ? 1 : 2],
		['Partitions', t => count(t.parts.length), 'n', t => t.parts.length],
		['Replicas', t => count(t.parts[0]?.replicas.length), 'n', t => t.parts[0]?.replicas.length],
		number('Messages', t => t?.messages, count), number('Messages/s', t => t?.pace.rate, rate),
		number('Growth', t => t?.growth.rate, n => bytes(n, '/s')), number('Size', t => t?.bytes, bytes),
	];
	const listed = all && matching(all).filter(t => internal || !t.internal), [rows, foot] = paged(columns, listed);
	const names = rows?.map(t => t.name);
	if (m === undefined && c && names?.length)
		m = want('some ' + names, async () => ask.measured((await ask.topics(names)).filter(t => !t.error_code), c), slower(partsOf(rows)));
	return [h('h1', 'Topics', h('small', count(listed?.length), m === null && ', loading statistics…')),
		h('section', { id: 'topics' }, h('div.bar', search('Find a topic'), h('span.grow'),
			button('Internal topics', { internal: internal ? undefined : 1, page: undefined }, internal)),
		failed('topics') || table(columns, rows, all?.length ? 'No matching topics.' : 'No topics exist, or you are not authorized to view them.'), foot)];
}

function partitionsCard(t) {
	const replica = p => id => tag(String(id), p.offline.includes(id) ? 'bad' : p.isr.includes(id) ? 'good' : 'warn');
	return card('partitions', 'Partitions', null, pagedTable([
		['Partition', p => h('a', { href: address({ view: 'topic', name: t.name, tab: 'messages', partition: p.index }) }, p.index), '', p => p.index],
		['State', p => health([p])], ['Leader', p => brokerLink(p.leader), '', p => p.leader], ['Replicas', p => p.replicas.map(replica(p))],
		['Start offset', p => count(p.start), 'n'], ['End offset', p => count(p.end), 'n'],
		['Messages', p => count(p.end - p.start), 'n', p => p.end - p.start], ['Size', p => bytes(p.bytes), 'n', p => p.bytes],
	], t.parts));
}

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

function readersCard(c, name) {
	const all = theGroups(c)?.list, m = all && want('lagging', () => ask.lagging(all), slower(10 * all.length));
	const its = g => g.parts?.filter(p => p.topic === name && p.offset >= 0) ?? [];
	return card('readers', 'Groups that consume this topic', null, pagedTable([['Group', g => link('group', g.name)], ['Type', kind], ['State', state],
		['Lag in this topic', g => count(sum(its(g), p => p.lag)), 'n']], m?.list.filter(g => its(g).length), 'No group has committed offsets for this topic.'));
}

function topicView(where) {
	const c = theCluster(), { name = '', tab } = where, key = 'topic ' + name;
	const t = c && want(key, async () => ask.measured([await ask.topic(name)], c), slower(partsOf(cache.get(key)?.value?.list ?? [])))?.list[0];
	if (!t)
		return [h('h1', name), failed(key) || empty('Loading…')];
	return [h('h1', name, h('small', t.id), health(t.parts)),
		tiles(['Partitions', count(t.parts.length)], ['Messages', count(t.messages)], ['Messages/s', rate(t.pace.rate), t.pace],
			['Size', bytes(t.bytes)], ['Size of all replicas', bytes(t.stored)], ['Growth', bytes(t.growth.rate, '/s')]),
		tabs('partitions', 'messages', 'groups', 'configs'),
		tab === 'messages' ? messagesCard(t, where) : tab === 'groups' ? readersCard(c, name)
			: tab === 'configs' ? configsCard(ask.TOPIC, name) : partitionsCard(t)];
}

// --- groups

const kind = g => g.type + (g.type === 'classic' && g.protocol && g.protocol !== 'consumer' ? `, ${g.protocol}` : '');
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
		number('Members', g => g?.members?.length, count), number('Messages/s', g => g?.pace?.rate, rate), number('Lag', g => g?.lag, count),
	];
	const listed = all && matching(all).toSorted((a, b) => a.name < b.name ? -1 : 1), [rows, foot] = paged(columns, listed);
	if (m === undefined && rows?.length)
		m = want('lag ' + JSON.stringify(rows.map(g => g.name)), () => ask.lagging(rows));
	return [h('h1', 'Groups', h('small', count(listed?.length), m === null && ', loading statistics…')),
		h('section', { id: 'groups' }, h('div.bar', search('Find a group')),
			table(columns, rows, all?.length ? 'No matching groups.' : 'No groups exist, or you are not authorized to view them.'), foot)];
}

function groupView({ name = '', tab }) {
	const all = theGroups(theCluster())?.list, listed = all?.find(g => g.name === name);
	const g = listed && want('group ' + name, () => ask.lagging([listed]))?.list[0];
	if (!g)
		return [h('h1', name), empty(all && !listed ? 'The group does not exist, or you are not authorized to view it.' : 'Loading…')];
	const offsets = () => card('offsets', 'Offsets', null, pagedTable([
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
	return [h('h1', name, h('small', kind(g), g.assignor && `, assignor ${g.assignor}`), state(g)),
		tiles(['Lag', count(g.lag)], ['Messages/s', rate(g.pace?.rate), g.pace], ['Members', count(g.members?.length)],
			['Coordinator', brokerLink(g.broker)]),
		tabs('offsets', 'members', 'configs'),
		tab === 'members' ? members() : tab === 'configs' ? configsCard(ask.GROUP, name, g.broker) : offsets()];
}

// --- the frame

function forget() {
	cache.clear();
	opened.clear();
	soon();
}

function loginView(me) {
	const enter = async e => {
		e.preventDefault();
		try {
			sessionStorage.session = (await ask.post('login', Object.fromEntries(new FormData(e.target)))).session;
			refusal = undefined;
			forget();
		} catch (error) {
			soon(refusal = error.message);
		}
		e.target.password.value = '';
	};
	return h('form.login', { id: 'login', onsubmit: enter }, h('h1', 'Log in'),
		h('p.dim', 'Use your SASL credentials for this cluster. Its ACLs determine what you can view.', me.tokens && ' To use an OAuth token, leave the user empty.'),
		h('label', 'User', h('input', { name: 'user', autocomplete: 'username', autofocus: '', required: !me.tokens })),
		h('label', me.tokens ? 'Password or token' : 'Password',
			h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: '' })),
		h('button', 'Log in'), refusal && h('p.trouble', { role: 'alert' }, refusal));
}

function logOut() {
	ask.post('logout').catch(() => {}).then(forget);
	delete sessionStorage.session;
}

const VIEWS = new Map([['cluster', clusterView], ['broker', brokerView], ['topics', topicsView], ['topic', topicView],
	['groups', groupsView], ['group', groupView]]);

function draw() {
	due = undefined;
	stale = Infinity;
	troubles = new Set();
	const where = here(), me = want('hello', () => ask.post('hello')), inside = me?.user !== undefined;
	const view = inside ? (VIEWS.get(where.view) ?? clusterView)(where) : me && loginView(me);
	if (me?.not_ready)
		troubles.add(`Node ${me.node} is not ready: ${me.not_ready}.`);
	const part = { broker: 'cluster', topic: 'topics', group: 'groups' }[where.view] ?? where.view;
	morph(document.querySelector('header'), h('header',
		h('a.brand', { href: '#cluster' }, h('img', { src: 'icon.svg', alt: '', width: 26, height: 26 }), 'rookery'),
		inside && [h('nav', ['Cluster', 'Topics', 'Groups'].map(x => h('a' + (x.toLowerCase() === part ? '.here' : ''), { href: '#' + x.toLowerCase() }, x))),
			h('span.dim', { id: 'who', title: 'rookery ' + me.version }, me.user !== 'ANONYMOUS' && `${me.user} at `, `node ${me.node}`),
			h('button' + (live ? '.on' : ''), { id: 'live', title: live ? 'Pause' : 'Resume', onclick: () => soon(live = !live) }, live ? 'Live' : 'Paused'),
			me.logins && h('button', { id: 'logout', onclick: logOut }, 'Log out')]));
	morph(document.querySelector('main'), h('main',
		h('div', { id: 'troubles', role: 'status' }, [...troubles].slice(0, 5).map(text => h('p.trouble', text))), h('div', view)));
	document.title = [inside && (where.name ?? part), 'rookery'].filter(x => x).join(' · ');
	for (const [key, e] of cache)
		if (performance.now() - e.wanted > 60000 || (me && !inside && key !== 'hello'))
			cache.delete(key);
}

function soon() {
	due ??= setTimeout(draw, 10);
}

addEventListener('hashchange', draw);
setInterval(() => document.hidden || performance.now() < stale || soon(), 250); // a page that nobody looks at asks nothing
draw();
