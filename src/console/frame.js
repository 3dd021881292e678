// frame.js - the registry of views, the cache of responses, the login and the header.
//
// A view is a function that builds its elements from the cache. It is called again whenever a response arrives, and
// want() requests what is missing or old. So a broker that does not respond delays only its own data.
import * as ask from './ask.js';
import { sum } from './ask.js';
import { address, empty, h, here, link, morph, tag } from './show.js';

export const FRESH_MS = 2000, SELDOM_MS = 10000;
export const cache = new Map(), topicTabs = new Map();
const views = new Map(), resets = [ask.forgetRates], preparations = [];
const OVERDUE_MS = 5000, HELLO_MS = 4000, NOTICES = 5;
let problems, outdated; // of the current drawing
let live = true, troubles, refusal, due, stale = 0; // stale: when something in sight is to be asked for again

// Registers the view at #name; draw gets the URL's parameters. With a title, the view is in the navigation bar, sorted
// by order. Otherwise, under names the entry that is highlighted for it. A view that is independent of
// the node's metadata is not stale when that is. An optional view is in the bar only while the cluster uses the feature of its name.
export const view = (name, draw, options = {}) => views.set(name, { draw, ...options });

// Registers a tab of the topic view; draw gets the topic and the URL's parameters.
export const topicTab = (name, draw, order) => topicTabs.set(name, { draw, order });

// Registers a function that drops a view's own state when the user logs in or out.
export const onReset = reset => resets.push(reset);

// Registers a function that runs before each view is drawn, with the response to "hello".
export const beforeView = prepare => preparations.push(prepare);

// While a view is drawn: reports a problem of the cluster, or that the view's data is ageMs old and cannot be trusted.
export const problem = text => problems.add(text);
export const markStale = (cause, ageMs) => outdated.push({ cause, ageMs });

// The cached value of key, or undefined. load gets the previous value, and a function for partial results. The longer
// it takes, the less often it runs. If the node or a broker cannot be reached, the previous value is kept as stale.
export function want(key, load, ms = FRESH_MS) {
	const e = cache.get(key) ?? cache.set(key, {}).get(key), now = e.wanted = performance.now();
	const pause = e.error?.denied ? SELDOM_MS : e.error ? Math.min(ms, SELDOM_MS) : Math.max(ms, 3 * e.took); // denials are logged
	const again = e.busy ? Infinity : e.at === undefined ? 0 : Math.min(live ? e.at + pause : Infinity, e.expires ?? Infinity);
	if (now < again) {
		stale = Math.min(stale, again);
	} else {
		Object.assign(e, { busy: true, began: now, expires: undefined });
		load(e.value, part => e.at === undefined && soon(e.value = part)).then(value => {
			Object.assign(e, { value, error: undefined, loaded: performance.now() });
		}, error => {
			Object.assign(e, { value: error.unreachable && e.loaded ? e.value : undefined, error });
			if (error.status === 401 && key !== 'hello')
				cache.delete('hello');
		}).then(() => soon(Object.assign(e, { busy: false, at: performance.now(), took: performance.now() - now })));
	}
	for (const text of e.error ? [e.error.message] : e.value?.troubles ?? [])
		troubles.add(text);
	if (e.value !== undefined && e.loaded)
		checkAge(e, now, pause);
	return e.value;
}

function checkAge(e, now, pause) {
	const overdue = e.busy ? e.began + Math.max(OVERDUE_MS, 3 * e.took) : live ? Infinity : e.at + pause + OVERDUE_MS;
	if (e.error)
		markStale(e.error.message, now - e.loaded);
	else if (now >= overdue)
		markStale(e.busy ? 'The refresh has not completed.' : 'Refreshing is paused.', now - e.loaded);
	else
		stale = Math.min(stale, overdue);
}

// Loads everything again after an action, even while refreshing is paused. The brokers need a moment to hear of it.
export function refresh() {
	for (const e of cache.values())
		e.expires = performance.now() + 300;
	soon();
}

export const actionsEnabled = () => cache.get('hello')?.value?.actions === true;
export const failed = key => cache.get(key)?.error && cache.get(key).value === undefined && empty('Not available.');
export const slower = things => FRESH_MS + 3 * things;
export const partsOf = topics => sum(topics, t => t.parts.length);
export const theCluster = () => want('cluster', ask.cluster);
export const theGroups = c => c && want('groups', () => ask.groups(c), slower(cache.get('groups')?.value?.list.length ?? 0));
export const theTopics = () => want('topics', (_, soFar) => ask.topics(undefined, soFar), slower(partsOf(cache.get('topics')?.value ?? [])));

export const brokerLink = id => id < 0 ? tag('none', 'bad') : link('broker', id);
export const needs = right => empty(`This requires the permission ${right}.`);
export const tabs = (...all) => h('nav', all.map((tab, i) => h('a' + ((here().tab ?? all[0]) === tab ? '.here' : ''),
	{ href: address({ view: here().view, name: here().name, tab: i > 0 ? tab : undefined }) }, tab[0].toUpperCase() + tab.slice(1))));

// --- login, header and drawing

function forget() {
	cache.clear();
	for (const reset of resets)
		reset();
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

const navigation = current => [...views].filter(([name, v]) => v.title && (!v.optional || name === current || cache.get('cluster')?.value?.[name]))
	.sort(([, a], [, b]) => a.order - b.order).map(([name, v]) => h('a' + (name === current ? '.here' : ''), { href: '#' + name }, v.title));

export const duration = ms => ms < 120000 ? `${Math.round(ms / 1000)} s` : ms < 7200000 ? `${Math.round(ms / 60000)} min` : `${Math.round(ms / 3600000)} h`;

// Stale data claims nothing: no green remains, and elements of the class "current" read "unknown".
function staleBanner(content) {
	content.classList.add('stale');
	for (const e of content.querySelectorAll('.good'))
		e.classList.replace('good', 'dim');
	for (const e of content.querySelectorAll('.current:not(.tag.bad)')) {
		Object.assign(e, { title: 'Last known: ' + e.textContent, textContent: 'unknown' });
		e.classList.remove('warn', 'bad');
		e.classList.add('dim');
	}
	stale = Math.min(stale, performance.now() + 1000); // the age counts on
	return h('p', { id: 'stale' }, h('b', `This data is ${duration(Math.max(...outdated.map(x => x.ageMs)))} old and may be wrong. `), outdated[0].cause);
}

const notices = (id, all, kind) => h('div', { id, role: 'status' }, [...all].slice(0, NOTICES).map(text => h('p.' + kind, text)),
	all.size > NOTICES && h('p.' + kind, `And ${all.size - NOTICES} more.`));

function draw() {
	due = undefined;
	stale = Infinity;
	troubles = new Set();
	problems = new Set();
	outdated = [];
	const where = here(), me = want('hello', () => ask.post('hello', {}, AbortSignal.timeout(HELLO_MS))), inside = me?.user !== undefined;
	for (const prepare of inside ? preparations : [])
		prepare(me);
	if (views.get(where.view)?.independent)
		outdated = [];
	const view = inside ? (views.get(where.view) ?? views.get('cluster')).draw(where) : me && loginView(me);
	// Leave out what the problems or the banner say already.
	troubles = new Set([...troubles].filter(text => !ask.isAboutDownBroker(text) && !(inside && text === outdated[0]?.cause)));
	const content = h('div', { id: 'view' }, view), banner = inside && outdated.length > 0 && staleBanner(content);
	if (me && !inside)
		resets.forEach(reset => reset()); // the session may have expired
	const part = views.get(where.view)?.under ?? where.view;
	morph(document.querySelector('header'), h('header',
		h('a.brand', { href: '#cluster' }, h('img', { src: 'icon.svg', alt: '', width: 26, height: 26 }), 'rookery'),
		inside && [h('nav', navigation(part)),
			h('span.dim', { id: 'who' }, me.user !== 'ANONYMOUS' && `${me.user} at `, `node ${me.node}`),
			h('button' + (live && !banner ? '.on' : ''), { id: 'live', title: live ? 'Pause' : 'Resume', onclick: () => soon(live = !live) }, live ? 'Live' : 'Paused'),
			me.logins && h('button', { id: 'logout', onclick: logOut }, 'Log out')]));
	morph(document.querySelector('main'), h('main',
		h('div', { role: 'status' }, banner), notices('problems', problems, 'problem'), notices('troubles', troubles, 'trouble'), content,
		inside && h('p.dim', { id: 'version' }, `Node ${me.node} runs rookery ${me.version}`)));
	document.title = [inside && (where.name ?? part), 'rookery'].filter(x => x).join(' · ');
	for (const [key, e] of cache)
		if (performance.now() - e.wanted > 60000 || (me && !inside && key !== 'hello'))
			cache.delete(key);
}

export function soon() {
	due ??= setTimeout(draw, 10);
}

export function start() {
	addEventListener('hashchange', draw);
	setInterval(() => document.hidden || performance.now() < stale || soon(), 250); // a hidden tab sends no requests
	draw();
}
