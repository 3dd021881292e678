// moves.js - the replicas that move between brokers or directories: why, for how long, and why others wait. Also the pause.
import * as ask from './ask.js';
import { actionButton, check, field, openDialog, select } from './dialog.js';
import { SELDOM_MS, brokerLink, duration, failed, needs, partsOf, slower, theCluster, theTopics, view, want } from './frame.js';
import { bytes, card, count, empty, exactDuration, h, link, matching, pagedTable, search, tag, tiles, time, wholeSeconds } from './show.js';

const PAUSE_KEY = 'rookery.maintenance.until.ms', SET = 0, PAUSES_MS = [36e5, 4 * 36e5, 864e5, 7 * 864e5];
const REASONS = new Map([['repair', 'A replica is on a broker that is away, or in a failed log directory'], ['balance', 'The shares of the brokers are uneven'],
	['disk', 'The disks of a broker are too full'], ['other', 'An operator or another program started it']]);

const describe = async request => ask.good(await ask.ask('DescribeMoves', undefined, request), 'the moves');

// --- the pause

const pauseUntil = async ms => void await check(await ask.alterConfigs(ask.BROKER, '', [{ name: PAUSE_KEY, value: String(ms), config_operation: SET }]),
	'AlterConfigs on the cluster');

const pause = () => openDialog({
	title: 'Pause repair and balancing', verb: 'Pause',
	fields: [field('For', select('ms', PAUSES_MS.map(ms => [ms, exactDuration(ms)]))),
		h('p', 'Moves in progress finish. During the pause the cluster starts no others, so it does not replace lost replicas either.')],
	// The controller compares the date with its own clock, and the browser's may be wrong.
	submit: async ({ ms }) => pauseUntil((await describe({ max_moves: 0 })).time_ms + Number(ms)),
});

const resume = () => openDialog({
	title: 'Resume repair and balancing', verb: 'Resume',
	fields: [h('p', 'This ends the pause, also if someone else has announced maintenance with it.')],
	submit: () => pauseUntil(0),
});

// --- the view

const timeLeft = x => h('span.current', x.time_left_ms < 0 ? count() : duration(x.time_left_ms));
const reasonTag = x => h('span.tag.' + (x.reason === 'repair' ? 'warn' : 'dim'), { title: REASONS.get(x.reason) }, x.reason);
const brokers = ids => ids.length === 0 ? count() : ids.map((id, i) => [i > 0 && ', ', brokerLink(id)]);

const movesCard = got => card('moves', 'Moving partitions', got.moves.length > 0 && search('Find a topic'), pagedTable([
	['Topic', m => link('topic', m.topic), '', m => m.topic], ['Partition', m => m.partition, 'n'], ['Reason', reasonTag, '', m => m.reason],
	['From', m => brokers(m.removing)], ['To', m => brokers(m.adding)],
	['Left to copy', m => bytes(m.bytes_left), 'n', m => m.bytes_left], ['Time left', timeLeft, 'n', m => m.time_left_ms],
], matching(got.moves.map(m => ({ ...m, name: m.topic }))), got.moving > 0 ? 'No matching topics.' : 'No partition is moving between brokers.'),
got.moving > got.moves.length && empty(`Only the first ${count(got.moves.length)} of ${count(got.moving)} moves are listed.`));

function directoriesCard(c) {
	const several = c.alive.filter(id => want('disks ' + id, () => ask.disks(id), SELDOM_MS)?.length > 1);
	const topics = several.length > 0 && theTopics();
	const got = topics && want('directory moves', () => ask.directoryMoves(topics, several), slower(partsOf(topics)));
	return got?.list?.length > 0 && card('directories', 'Moving between log directories', null, pagedTable([
		['Topic', m => link('topic', m.topic), '', m => m.topic], ['Partition', m => m.index, 'n'], ['Broker', m => brokerLink(m.broker)],
		['From', m => m.from], ['To', m => m.to],
		['Left to copy', m => bytes(m.bytes_left), 'n', m => m.bytes_left], ['Time left', timeLeft, 'n', m => m.time_left_ms],
	], got.list));
}

const waitsCard = ({ waits }) => waits.length > 0 && card('waits', 'Waiting', null, pagedTable([
	['Reason', reasonTag], ['Cause', w => [w.needs_operator && tag('needs action', 'bad'), w.text]],
	['Partitions', w => count(w.partitions), 'n'], ['Time left', timeLeft, 'n'],
], waits));

function movesView() {
	const c = theCluster(), got = c?.described && want('moves', () => describe({})), title = h('h1', 'Moves');
	if (!got)
		return [title, c && !c.described ? needs('Describe on the cluster') : failed('cluster') || failed('moves') || empty('Loading…')];
	const paused = got.paused_until_ms > 0, current = { mood: 'current' };
	return [h('div.heading', title, h('div.actions', actionButton('pause', 'Pause moves', pause), paused && actionButton('resume', 'Resume moves', resume, 'primary'))),
		paused && h('p.problem', { id: 'paused' }, `Repair and balancing are paused until ${time(got.paused_until_ms, wholeSeconds)}.`),
		tiles(['Moving', count(got.moving), current], ['Queued', count(got.queued), current], ['Left to copy', bytes(got.bytes_left), current],
			['Time left', timeLeft(got)], ['Repair', got.repair_delay_ms < 0 ? 'off' : `after ${duration(got.repair_delay_ms)}`],
			['Balancing', got.balance_enabled ? 'on' : 'off']),
		waitsCard(got), movesCard(got), directoriesCard(c)];
}

view('moves', movesView, { title: 'Moves', order: 17, optional: true });
