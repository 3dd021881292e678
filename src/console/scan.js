// scan.js - reads offset ranges of several partitions in bounded steps, and merges their messages by time.
//
// Each partition has a cursor. The rows are a merge of what the cursors have found, in which every partition keeps its
// offset order. A cursor reads on only while it could still contribute a row, and the one that lags in time goes first.
// Kafka cannot fetch backwards, so a scan for the newest messages reads windows of offsets, each before the last.

export const PAGE_ROWS = 50, ROWS_MAX = 500, RUN_BYTES = 1 << 30;
const PARALLEL = 3, FIRST_STEP_BYTES = 64 << 10, STEP_BYTES = 3 << 20, WINDOW_BYTES = 16 << 20;

export class Scan {
	// 'running'; then 'done', 'full' (more rows may follow), 'bound' (runBytes were scanned) or 'cancelled'.
	state = 'done';
	rows = [];
	dropped = 0; // rows that made room for later ones
	scannedBytes = 0;
	skipped = { count: 0 }; // batches that cannot be read, and the text for the first
	undecoded = { count: 0 }; // likewise, records whose Avro could not be searched
	#records = 0; // scanned, without those of unfinished windows
	#workers = 0;
	#bytesMax;
	#stop;

	// ranges: [{ partition, low, high }], with high exclusive. fetch(partition, { offset, end, records, bytes }) resolves
	// to a response of /ask/Fetch, or to undefined if the step is to be repeated. wanted() can cancel the scan.
	constructor(ranges, { fetch, backward = false, limit = PAGE_ROWS, runBytes = RUN_BYTES, wanted = () => true, onStep }) {
		Object.assign(this, { fetch, backward, limit, runBytes, wanted, onStep });
		const records = Math.min(Math.ceil(2 * limit / ranges.length) + 1, limit);
		this.cursors = ranges.map(r => ({ ...r, size: Math.max(r.high - r.low, 0), found: [], taken: 0, records,
			span: records, bytes: FIRST_STEP_BYTES }));
	}

	get failed() {
		return this.cursors.filter(c => c.error);
	}

	get scannedRecords() {
		return this.cursors.flatMap(c => c.window?.steps ?? []).reduce((n, step) => n + step.scanned_records, this.#records);
	}

	get stopping() {
		return this.state === 'running' && this.#stop !== undefined;
	}

	// The share of the offsets that has been scanned.
	get progress() {
		let left = 0, all = 0;
		for (const c of this.cursors) {
			all += c.size;
			left += Math.max(c.high - c.low, 0) - (c.window ? c.window.next - c.window.low : 0);
		}
		return all > 0 ? 1 - left / all : 1;
	}

	// Starts or continues the scan, and retries the partitions that failed. Resolves when it stops.
	async run() {
		if (this.#workers > 0)
			return;
		this.state = 'running';
		this.#stop = undefined;
		this.#bytesMax = this.scannedBytes + this.runBytes;
		for (const c of this.failed)
			c.error = undefined;
		await new Promise(resolve => this.#schedule(resolve));
		this.state = this.#next() ? this.#stop
			: this.cursors.some(c => c.taken < c.found.length || (c.low < c.high && !c.error)) ? 'full' : 'done';
		this.onStep?.();
	}

	// The steps in progress finish, so that run() can continue without a gap.
	cancel() {
		this.#stop ??= 'cancelled';
	}

	// Makes room for another page of rows.
	more() {
		const excess = Math.max(this.limit + PAGE_ROWS - ROWS_MAX, 0), gone = new Set(this.rows.slice(0, excess));
		for (const c of this.cursors)
			c.found = c.found.filter(r => !gone.has(r));
		this.dropped += gone.size;
		this.limit += PAGE_ROWS - excess;
		this.#merge();
		return this.run();
	}

	// For a forward scan: moves the ends of the ranges to endOf(partition).
	extend(endOf) {
		for (const c of this.cursors) {
			const added = endOf(c.partition) - c.high;
			if (added > 0)
				Object.assign(c, { high: c.high + added, size: c.size + added });
		}
	}

	#precedes(a, b) {
		return this.backward ? a > b : a < b;
	}

	#merge() {
		const active = this.cursors.filter(c => (c.taken = 0, c.found.length > 0));
		for (this.rows = []; this.rows.length < this.limit;) {
			let best;
			for (const c of active)
				if (c.taken < c.found.length
					&& (!best || this.#precedes(c.found[c.taken].timestamp, best.found[best.taken].timestamp)))
					best = c;
			if (!best)
				break;
			this.rows.push(best.found[best.taken++]);
		}
	}

	// The idle cursor that lags most, of those that can still change the rows. Its time is that of the last record it saw.
	#next() {
		const last = this.rows.length === this.limit ? this.rows.at(-1).timestamp : undefined;
		let best;
		for (const c of this.cursors) {
			if (c.busy || c.error || c.low >= c.high || c.taken < c.found.length)
				continue;
			if (c.time === undefined)
				return c;
			if ((last === undefined || this.#precedes(c.time, last)) && (!best || this.#precedes(c.time, best.time)))
				best = c;
		}
		return best;
	}

	#schedule(resolve) {
		if (!this.wanted())
			this.cancel();
		if (this.scannedBytes >= this.#bytesMax)
			this.#stop ??= 'bound';
		for (let c; !this.#stop && this.#workers < PARALLEL && (c = this.#next());) {
			this.#workers++;
			c.busy = true;
			(this.backward ? this.#stepBackward(c) : this.#stepForward(c)).catch(error => {
				for (const one of error.everywhere ? this.cursors : [c])
					one.error = error;
			}).then(() => {
				this.#workers--;
				c.busy = false;
				this.#merge();
				this.onStep?.();
				this.#schedule(resolve);
			});
		}
		if (this.#workers === 0)
			resolve();
	}

	async #read(c, offset, records) {
		const got = await this.fetch(c.partition, { offset, end: c.high, records, bytes: c.bytes });
		if (!got)
			return undefined;
		c.bytes = Math.min(2 * c.bytes, STEP_BYTES);
		this.scannedBytes += got.scanned_bytes;
		for (const r of got.records)
			r.partition = c.partition;
		return got;
	}

	// Counts a step whose result is kept.
	#count(c, got) {
		this.#records += got.scanned_records;
		this.undecoded.count += got.undecoded ?? 0;
		this.undecoded.text ??= got.undecoded_why;
		if (got.trouble && this.skipped.count++ === 0)
			this.skipped.text = `The batch before offset ${got.next} of partition ${c.partition} was skipped: ${got.trouble}.`;
	}

	async #stepForward(c) {
		const got = await this.#read(c, c.low, c.records);
		if (!got)
			return;
		this.#count(c, got);
		c.found.push(...got.records);
		c.low = got.next;
		c.time = got.last_timestamp ?? c.time;
		if (got.records.length === c.records)
			c.records = Math.min(2 * c.records, this.limit);
	}

	// A window's matches count only when all of it has been read, because its last ones come first.
	async #stepBackward(c) {
		const low = Math.max(c.high - c.span, c.low), w = c.window ??= { low, next: low, steps: [], matches: 0, bytes: 0 };
		const got = await this.#read(c, w.next, c.records - w.matches);
		if (!got)
			return;
		w.steps.push(got);
		w.next = got.next;
		w.matches += got.records.length;
		w.bytes += got.scanned_bytes;
		if (w.next < c.high && w.matches < c.records)
			return;
		c.window = undefined;
		if (w.next < c.high) { // too many matches; a window of c.records offsets always fits
			c.span = Math.max(Math.floor((c.high - w.low) / 4), c.records);
			return;
		}
		for (const step of w.steps)
			this.#count(c, step);
		c.found.push(...w.steps.flatMap(step => step.records).reverse());
		c.time = w.steps.find(step => step.scanned_records > 0)?.first_timestamp ?? c.time;
		c.high = w.low;
		if (2 * w.matches > c.records) {
			const records = Math.min(2 * c.records, this.limit);
			Object.assign(c, { records, span: Math.ceil(c.span * records / c.records) });
		} else {
			c.span = Math.ceil(c.span * Math.min(Math.max(WINDOW_BYTES / w.bytes, 0.5), 4));
			c.span = Math.max(Math.min(c.span, c.high - c.low), c.records);
		}
	}
}
