// charts.js - line charts of the values that this tab has seen. The node keeps no history.
import { onReset } from './frame.js';
import { h, known, time } from './show.js';

const SPAN_MS = 5 * 60000, MIN_SPAN_MS = 20000, WIDTH = 600, HEIGHT = 100;
const history = new Map();

// Records one value for each response (any object), and returns the recent samples. An unknown value leaves a gap.
export function samples(key, response, value) {
	const now = performance.now(), series = history.get(key) ?? history.set(key, { list: [] }).get(key);
	if (series.response !== response) {
		series.response = response;
		series.list = [...series.list.filter(s => now - s.at < SPAN_MS), { at: now, value }];
		for (const [other, { list }] of history)
			if (now - list.at(-1).at > SPAN_MS)
				history.delete(other);
	}
	return series.list;
}

// Runs of samples without an unknown value or an unusually long pause, such as a visit to another view.
function runs(list) {
	const pauses = list.slice(1).map((s, i) => s.at - list[i].at).sort((a, b) => a - b);
	const longest = 3 * pauses[pauses.length - 1 >> 1] + 2000, all = [[]];
	list.forEach((s, i) => {
		if (!known(s.value) || s.at - list[i - 1]?.at > longest)
			all.push([]);
		if (known(s.value))
			all.at(-1).push(s);
	});
	return all.filter(run => run.length > 1);
}

function chart([id, title, list, format]) {
	const lines = runs(list), top = Math.max(0, ...lines.flat().map(s => s.value));
	const end = list.at(-1).at, start = Math.min(list[0].at, end - MIN_SPAN_MS);
	const clock = ms => time(Math.round(Date.now() - performance.now() + ms), text => text.slice(11, 19));
	const x = s => ((s.at - start) / (end - start) * WIDTH).toFixed(1);
	const points = run => run.map(s => `${x(s)},${(HEIGHT * (1 - s.value / (top || 1))).toFixed(1)}`).join(' ');
	return h('section.chart', { id }, h('div.bar', h('h2', title), h('b', format(list.at(-1).value))),
		lines.length === 0 ? h('p.waiting.dim', 'The chart appears after a few complete refreshes.') : h('div.plot',
			h('div.axis.y', h('span', top > 0 && format(top)), h('span', '0')),
			h('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `${title}, up to ${format(top)}` },
				lines.map(run => [h('polygon', { points: `${x(run[0])},${HEIGHT} ${points(run)} ${x(run.at(-1))},${HEIGHT}` }),
					h('polyline', { points: points(run) })])),
			h('div.axis.x', h('span', clock(start)), h('span', clock(end)))));
}

// Each is [element ID, title, samples, function that formats a value].
export const charts = (...all) => h('div.charts', all.filter(x => x).map(chart));

onReset(() => history.clear());
