// dialog.js - the modal form of an action. It is outside the view, so refreshes leave alone what is being typed.
import * as ask from './ask.js';
import { actionsEnabled, onReset, refresh } from './frame.js';
import { h } from './show.js';

const closeAll = () => document.querySelectorAll('dialog').forEach(d => d.remove());

// Nothing unless rookery.page.actions is set. The node and the brokers enforce that; this only hides the button.
export const actionButton = (id, text, onclick, kind = '') => actionsEnabled() && h('button.' + kind, { id, onclick }, text);

export const field = (label, control, hint) => h('label', label, control, hint && h('small', hint));
export const input = (name, more) => h('input', { name, autocomplete: 'off', spellcheck: 'false', ...more });
export const textarea = (name, rows, more, text) => h('textarea', { name, rows, spellcheck: 'false', ...more }, text);
export const select = (name, options) => h('select', { name }, options.map(([value, text]) => h('option', { value }, text)));

// Lines of NAME=VALUE as [name, value].
export const pairs = (text, what) => text.split('\n').filter(line => line.trim()).map(line => {
	const at = line.indexOf('=');
	if (at < 1)
		throw new Error(`The line "${line.slice(0, 80)}" is not a ${what}. Write one name=value on each line.`);
	return [line.slice(0, at).trim(), line.slice(at + 1)];
});

// Throws if a part of a response has an error. right is the permission that the action needs, and hints has advice
// by the name of the error.
export async function check(part, right, hints = {}) {
	if (!part.error_code)
		return part;
	const name = await ask.errorName(part.error_code);
	const text = /AUTHORIZATION/.test(name) ? `You are not authorized. This requires ${right}`
		: /TIMED_OUT|AFTER_APPEND/.test(name) ? 'The change was not confirmed. It may have been made, so check before you try again'
			: hints[name] ?? (part.error_message || 'The broker refused the request');
	throw new Error(`${text.replace(/\.$/, '')} (${name}).`);
}

// Shows a form. changed is called with it at first and after each edit. submit gets its values, and returns one of:
//
//	nothing                    The dialog closes.
//	{ shown }                  The action is done. The button is disabled until the next edit.
//	{ shown, verb, confirm }   Nothing has changed yet. The button, now with that verb, calls confirm in place of submit.
//
// One gesture is one step: neither a double click nor a key that is held repeats an action or confirms it.
export function openDialog({ title, verb, danger, fields, submit, changed }) {
	const result = h('div.result', { role: 'status' }), button = h('button.primary', { id: 'confirm' });
	const close = h('button', { type: 'button', id: 'close', onclick: closeAll }, 'Close');
	const inputs = h('fieldset', fields, result, h('div.buttons', close, button));
	let step = {};
	const show = next => {
		step = next;
		result.replaceChildren(...step.shown ? [h('div', step.shown)] : []);
		Object.assign(button, { textContent: step.verb ?? verb, disabled: false });
		button.classList.toggle('danger', Boolean(danger || step.confirm));
		changed?.(form);
		button.disabled ||= Boolean(step.shown && !step.confirm && !step.failed);
	};
	const onsubmit = async e => {
		e.preventDefault();
		const values = Object.fromEntries(new FormData(form));
		inputs.disabled = true; // no second submission, and no edit that the result would not reflect
		result.replaceChildren(h('p.dim', 'Waiting for the broker…'));
		const next = await (step.confirm ?? submit)(values).catch(error => ({ failed: true, shown: h('p.trouble', { role: 'alert' }, error.message) }));
		inputs.disabled = false;
		if (next)
			show(next);
		else
			dialog.remove();
		if (next?.confirm)
			close.focus();
		button.scrollIntoView({ block: 'nearest' });
		refresh();
	};
	const form = h('form', { onsubmit, oninput: () => show({}), onchange: e => e.target.tagName === 'SELECT' && show({}) }, h('h2', title), inputs);
	const dialog = h('dialog', { onclose: () => dialog.remove(), oncancel: () => !inputs.disabled }, form);
	dialog.addEventListener('click', e => {
		if (e.detail > 1 && e.target.closest('button, a')) {
			e.preventDefault();
			e.stopPropagation();
		}
	}, { capture: true });
	dialog.addEventListener('keydown', e => e.repeat && e.key === 'Enter' && e.target.tagName !== 'TEXTAREA' && e.preventDefault());
	closeAll();
	document.body.append(dialog);
	show({});
	dialog.showModal();
}

addEventListener('hashchange', closeAll);
onReset(closeAll);
