// status.js - whether the data is current, and which brokers respond. Every view gets its notices from here.
//
// The metadata says that a dead broker is alive until the controller fences it, and for ever without a quorum. So the
// console asks each broker for its own health, and trusts neither source alone.
import * as ask from './ask.js';
import { FRESH_MS, beforeView, cache, markStale, problem, theCluster, want } from './frame.js';
import { tag } from './show.js';

const PROBE_MS = 3000, SILENT_VOTER_MS = 5000;
// A browser opens only six connections to a node. Fenced brokers are often gone, and must not delay the others.
const probing = ask.limiter(3), probingFenced = ask.limiter(1);
const UNKNOWN = { text: 'unknown', mood: 'dim', pending: true };
let states = new Map();

export const endpoint = l => !l ? '–' : `${l.host.includes(':') ? `[${l.host}]` : l.host}:${l.port}`;
export const interBroker = b => b.listeners.find(l => l.inter_broker);

// { text, mood, why }. down: requests to the broker fail. failing: it is down or not ready. pending: it is not known.
export const stateOf = id => states.get(id) ?? UNKNOWN;
export const stateTag = id => tag(stateOf(id).text, stateOf(id).mood + '.current');

// A timeout would also expire in a slow browser or network. So a broker counts as silent only after the console's own
// node has answered one later request for each second of PROBE_MS. Undefined: that node does not answer either.
async function silence(signal) {
	for (let i = 0; i < PROBE_MS / 1000; i++) {
		await new Promise(go => setTimeout(go, 1000));
		if (signal.aborted || !await ask.post('hello', {}, AbortSignal.timeout(PROBE_MS)).catch(() => {}))
			return undefined;
	}
	return { silent: true };
}

// Brokers of Apache Kafka and of older releases respond without a health report.
const probe = ({ broker_id: broker, is_fenced }) => (is_fenced ? probingFenced : probing)(() => {
	const cancel = new AbortController();
	const report = ask.post('probe', { broker }, cancel.signal).then(got => got.health ? JSON.parse(got.health) : got).catch(() => {});
	return Promise.race([report, silence(cancel.signal)]).finally(() => cancel.abort());
});

function judge(b, report) {
	const name = `Broker ${b.broker_id}`, at = interBroker(b) ? ` at ${endpoint(interBroker(b))}` : '';
	const down = (text, why) => ({ text, why, mood: 'bad', down: true, failing: true });
	const advice = 'Check that it is running, and that its advertised address is right.';
	if (b.is_fenced)
		return down('fenced', `${name} is fenced${report?.node === b.broker_id && report.not_ready ? `, and reports: ${report.not_ready}` : ''}.`);
	if (!report)
		return UNKNOWN;
	if (report.silent)
		return down('not responding', `${name} did not respond${at} within ${PROBE_MS / 1000} s.`);
	if (report.unreachable)
		return down('unreachable', `${name} is unreachable${at}: ${report.unreachable}. ${/connection/.test(report.unreachable) ? advice : ''}`);
	if (report.node !== undefined && report.node !== b.broker_id)
		return down('wrong address', `${name} has a wrong advertised address: node ${report.node} responds${at}.`);
	if (report.not_ready)
		return { text: 'not ready', mood: 'bad', failing: true, own: true, why: `${name} is not ready: ${report.not_ready}.` };
	if (report.warning || report.stale)
		return { text: 'degraded', mood: 'warn', own: true, why: `${name} is degraded: ${report.warning ?? report.stale}.` };
	return { text: 'serving', mood: 'good' };
}

function markMetadata(report) {
	if (report?.stale)
		markStale(`The metadata of node ${report.node} is stale: ${report.stale}.`, report.stale_for_ms);
}

// When a node was last seen to change its state, and since when the console has been watching without a break.
export const lastChange = { at: -Infinity, watchedSince: 0 };
const facts = new Map();

function observe(name, value) {
	if (value === undefined)
		return;
	if (facts.has(name) && facts.get(name) !== value)
		lastChange.at = performance.now();
	facts.set(name, value);
}

// This covers the nodes that are only controllers.
async function fetchingVoters() {
	const { current_voters: voters } = await ask.quorum(), newest = Math.max(...voters.map(v => v.last_fetch_timestamp));
	return String(voters.filter(v => newest - v.last_fetch_timestamp < SILENT_VOTER_MS).map(v => v.replica_id).sort());
}

function observeAll(health, c) {
	observe('node', String([Boolean(cache.get('hello').error), Boolean(health.stale), Boolean(health.not_ready), Boolean(health.warning)]));
	observe('brokers', c && String(c.brokers.map(b => b.broker_id)));
	for (const [id, state] of states)
		observe(id, state.pending ? undefined : state.text);
	if (c?.described && !health.stale)
		observe('voters', want('voters', () => fetchingVoters().catch(() => {})));
}

document.addEventListener('visibilitychange', () => lastChange.watchedSince = performance.now());

beforeView(({ health, node }) => {
	const brokers = theCluster()?.brokers ?? [], ms = Math.max(FRESH_MS, 200 * brokers.length);
	const reports = new Map(brokers.map(b => [b.broker_id, want('probe ' + b.broker_id, () => probe(b), ms)]));
	states = new Map(brokers.map(b => [b.broker_id, judge(b, reports.get(b.broker_id))]));
	markMetadata(health);
	if (health.not_ready)
		problem(`Node ${node} is not ready: ${health.not_ready}.`);
	else if (health.warning)
		problem(`Node ${node} is degraded: ${health.warning}.`);
	for (const [id, state] of states)
		if (state.why && !(id === node && state.own))
			problem(state.why);
	const usable = [...states.keys()].filter(id => !stateOf(id).down);
	const entry = usable.includes(node) ? node : usable[0] ?? (states.has(node) ? node : undefined);
	if (entry !== node)
		markMetadata(reports.get(entry));
	ask.route(entry, new Map([...states].filter(([, s]) => s.down).map(([id, s]) => [id, s.text])));
	observeAll(health, theCluster());
});
