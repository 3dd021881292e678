// doctor.js - the Doctor view: the findings of `rookery cluster doctor`, which the node runs. No rule is in this file.
//
// A report is current only if its run began after the last change that status.js has seen. Any other is replaced at
// once, and its advice is not shown.
import * as ask from './ask.js';
import { cache, failed, soon, view, want } from './frame.js';
import { card, count, empty, h, table, tag } from './show.js';
import { lastChange } from './status.js';

const SHOWN = 200, SHOWN_FIRST = 3, POLL_MS = 500, IDLE_MS = 2500, SETTLING_MS = 60000;
let refresh = false; // the user has asked for a new run, which has not started yet
let timer;

const textOf = base64 => new TextDecoder().decode(Uint8Array.from(atob(base64), c => c.charCodeAt(0)));

// The node's own listener and credentials are of no use in a user's shell.
const forUser = command => command.replace(/ (--bootstrap-\w+) \S+ --command-config \/proc\/self\/fd\/0$/,
	' $1 HOST:PORT --command-config FILE');

// The doctor prints one JSON object per line. The last line may be unfinished.
function reportOf(run) {
	const lines = textOf(run.stdout).split('\n').slice(0, -1).map(line => JSON.parse(line));
	const [findings, notes, skipped] = ['finding', 'note', 'not_checked'].map(type => lines.filter(x => x.type === type));
	const error = run.failure ? `The doctor ${run.failure}. Run "rookery cluster doctor" in a shell instead.`
		: run.exit_status > 1 ? 'The doctor could not examine the whole cluster.' : undefined;
	return { findings, notes, skipped, error, details: error && textOf(run.stderr).trim().slice(-2000), beganAt: performance.now() - run.began_ago_ms,
		endedAt: run.state === 'ended' ? performance.now() - run.age_ms : undefined };
}

const isOutdated = report => report?.beganAt < Math.max(lastChange.at, lastChange.watchedSince);

// A cluster takes a while to recover from a change, so the findings of that time are checked again at growing intervals.
const isSettling = ({ beganAt, findings }) => findings.length > 0 && beganAt - lastChange.at < Math.min(performance.now() - beganAt, SETTLING_MS);
const isDue = report => report !== undefined && (isOutdated(report) || isSettling(report));

// Makes the cached state due, so that a run is followed to its end also when refreshing is paused.
function poll(ms) {
	clearTimeout(timer);
	timer = setTimeout(() => soon(cache.has('doctor') && (cache.get('doctor').at = undefined)), ms);
}

// While the doctor runs, the last report stays, unless the new one begins with a different finding.
async function load(before, background) {
	try {
		const asked = refresh, run = await ask.post('doctor', { refresh: refresh || isDue(before?.newest), background }), running = run.state !== 'ended';
		const fresh = run.state === 'queued' ? undefined : reportOf(run), last = before?.report, first = fresh?.findings[0];
		const stays = running && last?.endedAt !== undefined && (!first || (first.text === last.findings[0]?.text && !isOutdated(last)));
		if (asked && run.state === 'running')
			refresh = false;
		if (running || refresh || isOutdated(fresh))
			poll(POLL_MS);
		return { report: stays ? last : fresh, newest: fresh ?? before?.newest, running, transactions: run.transactions };
	} catch (error) {
		if (error.status === 403)
			return { denial: error.message };
		throw error;
	}
}

function theReport(background) {
	const state = want('doctor', before => load(before, background), IDLE_MS) ?? {}, { report } = state;
	if (isOutdated(report) && !state.running)
		poll(POLL_MS);
	return !isOutdated(report) ? state : { ...state, running: true, report: { ...report, outdated: true,
		findings: report.findings.map(f => ({ ...f, steps: [] })) } };
}

function runAgain() {
	refresh = true;
	poll(0);
}

const stepLine = ({ kind, host, text, price }) => h('div.step',
	h('span.dim', kind === 'on' ? `On ${host}:` : kind === 'or' ? 'Or:' : 'Fix:'),
	h('span', kind === 'on' ? forUser(text) : h('code', forUser(text)), price && h('span.warn', price)));

const findingItem = f => h('li', h('div', tag(f.check, f.severity === 'critical' ? 'bad' : 'warn')),
	h('div', h('b', f.text), f.steps?.map(stepLine)));

function findingsCard({ findings = [], skipped = [], error, details, endedAt, outdated } = {}, busy) {
	const ended = endedAt !== undefined && !outdated;
	const tools = [h('span.dim', { id: 'age' }, !ended ? 'Checking…'
		: [`Checked ${count((performance.now() - endedAt) / 1000)} s ago`, busy && '; checking again…']),
	h('button', { id: 'again', disabled: busy, onclick: runAgain }, 'Run again')];
	return card('findings', 'Findings', tools,
		outdated && findings.length > 0 && empty('The cluster may have changed since these findings.'),
		findings.length > 0 ? h('ol' + (outdated ? '.outdated' : ''), findings.slice(0, SHOWN).map(findingItem))
			: !ended ? empty('Examining the cluster. This takes about five seconds.') : !error
				&& (skipped.length > 0 ? empty('No problems found, but some checks are incomplete.') : h('p.empty.good', 'No problems found.')),
		findings.length > SHOWN && empty(`And ${count(findings.length - SHOWN)} more. "rookery cluster doctor" prints all of them.`),
		error && h('p.empty.bad', { role: 'alert' }, error), details && h('pre', details));
}

// For the first view: the first few findings, or one line. Nothing for a user who may not see them.
export function openFindings() {
	const { report, denial } = theReport(true), findings = report && !report.outdated ? report.findings : [];
	const all = h('a', { href: '#doctor' }, findings.length > SHOWN_FIRST ? `All ${count(findings.length)} findings` : 'Details');
	return !denial && card('open-findings', 'Open findings', all, findings.length > 0 ? h('ol', findings.slice(0, SHOWN_FIRST).map(findingItem))
		: failed('doctor') || (report?.endedAt === undefined || report.outdated ? empty('Checking…') : report.error ? h('p.empty.bad', report.error)
			: h('p.empty.current', 'None.')));
}

const listCard = (id, title, column, all = []) => all.length > 0 && card(id, title, null,
	table([['Check', x => tag(x.check), 'line'], [column, x => x.text]], all.slice(0, SHOWN)));

function doctorView() {
	const { report, running = true, transactions, denial } = theReport(false);
	const title = h('h1', 'Doctor', h('small', 'The checks of rookery cluster doctor, root cause first'));
	if (denial)
		return [title, card('findings', 'Findings', null, h('p.empty', h('b', denial), h('br'), 'This view requires Describe and '
			+ 'DescribeConfigs on the cluster and on all topics, and Describe on all groups.'))];
	if (failed('doctor'))
		return [title, failed('doctor')];
	const withheld = report && !transactions ? [{ check: 'transactions',
		text: 'This check requires Read on all topics and Describe on all transactional IDs.' }] : [];
	return [title, findingsCard(report, running || refresh), listCard('notes', 'Notes', 'Note', report?.notes),
		listCard('skipped', 'Not checked', 'Reason', [...report?.skipped ?? [], ...withheld])];
}

view('doctor', doctorView, { title: 'Doctor', order: 15, independent: true });
