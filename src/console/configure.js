// configure.js - edits the configs of a topic. Times and sizes may have units, and a change that lets the brokers delete
// messages needs a confirmation that says which.
import * as ask from './ask.js';
import { sum } from './ask.js';
import { check, field, openDialog, pairs, textarea } from './dialog.js';
import { address, bytes, count, exactDuration, h, inUnits, known } from './show.js';

const SET = 0, DELETE = 1, TOPIC_SOURCE = 1, RIGHT = 'AlterConfigs on the topic';

// By the last word of a config's name. The units of sizes are those of the commands.
const powers = (base, suffixes) => [...'kmgt'].flatMap((prefix, i) => suffixes.map(suffix => [prefix + suffix, base ** (i + 1)]));
const KINDS = new Map([
	['ms', { units: new Map(Object.entries({ ms: 1, s: 1e3, m: 6e4, min: 6e4, h: 36e5, d: 864e5, w: 6048e5 })),
		advice: 'Write milliseconds, or a number with ms, s, min, h, d or w, such as 7d.' }],
	['bytes', { units: new Map([['b', 1], ...powers(1000, ['', 'b']), ...powers(1024, ['i', 'ib'])]),
		advice: 'Write bytes, or a number with KB, MB, GB, TB, KiB, MiB, GiB or TiB, such as 50GiB.' }]]);

function withoutUnit(name, value) {
	const kind = KINDS.get(name.split('.').at(-1));
	if (!kind || /^[-+]?\d+$/.test(value))
		return value;
	const [, whole, fraction = '', unit = ''] = /^(\d+)(?:\.(\d+))? *([a-z]+)$/.exec(value.toLowerCase()) ?? [];
	if (!kind.units.has(unit))
		throw new Error(`"${value.slice(0, 80)}" is not a value for ${name}. ${kind.advice}`);
	return String(BigInt(whole + fraction) * BigInt(kind.units.get(unit)) / BigInt('1' + '0'.repeat(fraction.length)));
}

export const configsOf = text => pairs(text, 'config').map(([name, value]) => ({ name, value: withoutUnit(name, value.trim()) }));

// The text area for configs. Below it, each time and size is repeated with its unit.
export function configsField(label, rows, hint, text = '') {
	const meanings = h('div', { id: 'meanings' }), explain = lines => meanings.replaceChildren(...lines.split('\n').flatMap(line => {
		try {
			return configsOf(line).filter(inUnits).map(k => h('div', `${k.name} is `, h('b', inUnits(k))));
		} catch {
			return []; // the line may be unfinished; submitting it gives the reason
		}
	}));
	explain(text);
	return field(label, textarea('configs', rows, { placeholder: 'retention.ms=7d', oninput: e => explain(e.target.value) }, text),
		[`One name=value on each line. Times and sizes may have units, as in 7d or 50GiB. ${hint}`, meanings]);
}

// --- what a change deletes

const limit = value => Number(value) >= 0 ? Number(value) : Infinity;

// The value without the topic's own. The broker lists no synonym for the built-in retention time.
function defaultOf({ name, synonyms = [] } = {}) {
	const next = synonyms.find(s => s.source !== TOPIC_SOURCE), scale = { hours: 36e5, minutes: 6e4 }[next?.name.split('.').at(-1)];
	return scale ? String(next.value * scale) : next?.value ?? (name === 'retention.ms' ? String(7 * 864e5) : undefined);
}

async function olderThan(parts, ms) {
	await ask.offsets(parts, Math.max(Date.now() - ms, 0), 'kept', []);
	const older = sum(parts, p => p.kept < 0 ? p.end - p.start : Math.max(p.kept - p.start, 0));
	return `Messages older than ${exactDuration(ms)} will be deleted. ` + (known(older)
		? `Now that is ${count(older)} of ${count(sum(parts, p => p.end - p.start))} messages.` : 'Their number is not available.');
}

function largerThan(parts, size, tiered) {
	const excess = tiered ? NaN : sum(parts, p => Math.max(p.bytes - size, 0));
	return `Each partition's oldest messages will be deleted until about ${bytes(size)} remain. ` + (known(excess)
		? `Now that is ${bytes(excess)} of ${bytes(sum(parts, p => p.bytes))}.` : 'Their size is not available.');
}

// One sentence or two for each way in which the changes let the brokers delete more than before. A value that the user
// may not read counts as keeping everything.
async function deletions(name, changes) {
	const now = await ask.configs(ask.TOPIC, name).catch(error => error.denied ? [] : Promise.reject(error));
	const before = new Map(now.map(k => [k.name, k.value])), after = new Map(before);
	for (const k of changes)
		after.set(k.name, k.value ?? defaultOf(now.find(x => x.name === k.name)));
	const has = (all, word) => all.get('cleanup.policy')?.includes(word), gains = word => has(after, word) && !has(before, word);
	const lowers = (key, policy) => has(after, policy) !== false && limit(after.get(key)) < limit(gains(policy) ? -1 : before.get(key));
	const is = (all, key) => all.get(key)?.toLowerCase() === 'true';
	const dropsRemote = all => !is(all, 'remote.storage.enable') && is(all, 'remote.log.delete.on.disable');
	const byTime = lowers('retention.ms', 'delete'), bySize = lowers('retention.bytes', 'delete');
	const parts = (byTime || bySize) && (await ask.measured([await ask.topic(name)], await ask.cluster())).list[0].parts;
	return [byTime && await olderThan(parts, limit(after.get('retention.ms'))),
		bySize && largerThan(parts, limit(after.get('retention.bytes')), is(before, 'remote.storage.enable')),
		gains('delete') && now.length === 0 && 'Messages beyond the retention time or size will be deleted.',
		(gains('compact') || lowers('min.compaction.lag.ms', 'compact')) && 'Compaction will delete all but the newest message of each key'
			+ (after.get('min.compaction.lag.ms') > 0 ? `, once they are older than ${exactDuration(+after.get('min.compaction.lag.ms'))}.` : '.'),
		lowers('delete.retention.ms', 'compact') && `Tombstones will be deleted ${exactDuration(+after.get('delete.retention.ms'))} after their compaction.`,
		dropsRemote(after) && (is(before, 'remote.storage.enable') || now.length === 0) && 'The messages that are only in remote storage will be deleted.',
	].filter(text => text);
}

// --- the dialog

// Only the lines that the user changed are sent, so a concurrent change to another config is kept.
export async function configureTopic({ name }) {
	let own, refusal;
	try {
		own = (await ask.configs(ask.TOPIC, name)).filter(k => k.config_source === TOPIC_SOURCE && !/[\r\n]/.test(k.value));
	} catch (error) {
		refusal = error.message;
	}
	const before = new Map(own?.map(k => [k.name, (k.value ?? '').trim()]));
	openDialog({
		title: ['Configure ', h('bdi', name)], verb: 'Save',
		fields: [refusal && h('p.trouble', refusal),
			configsField('Configs of this topic', 8, 'Remove a line to return to the default.', [...before].map(k => k.join('=') + '\n').join(''))],
		async submit(values) {
			const after = configsOf(values.configs);
			const configs = [...after.filter(k => before.get(k.name) !== k.value).map(k => ({ ...k, config_operation: SET })),
				...[...before.keys()].filter(key => !after.some(k => k.name === key)).map(key => ({ name: key, value: null, config_operation: DELETE }))];
			const save = async () => {
				await ask.alterConfigs(ask.TOPIC, name, configs).then(result => check(result, RIGHT));
				location.assign(address({ view: 'topic', name, tab: 'configs' }));
			};
			if (configs.length === 0)
				return undefined;
			const lost = await deletions(name, configs);
			if (lost.length === 0)
				return save();
			await ask.alterConfigs(ask.TOPIC, name, configs, true).then(result => check(result, RIGHT));
			return { verb: 'Save and delete messages', confirm: save,
				shown: h('div.problem', { id: 'deletions' }, lost.map(text => h('p', text)), h('p', 'Deletion cannot be undone. Nothing has changed yet.')) };
		},
	});
}
