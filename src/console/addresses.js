// addresses.js - the addresses that brokers advertise to clients, and the mistakes that show in them.
import { brokerLink } from './frame.js';
import { card, h, table, tag } from './show.js';
import { endpoint, stateOf } from './status.js';

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];
const isLoopback = host => /^(localhost|127\.[\d.]+|::1)$/i.test(host);

// The node connects only to inter-broker listeners, so it cannot tell whether another address works.
function remark(l, all) {
	const twin = all.find(x => x.id !== l.id && !x.fenced && endpoint(x) === endpoint(l));
	if (twin)
		return tag(`same as broker ${twin.id}`, 'bad');
	if (l.inter_broker && !l.fenced && stateOf(l.id).down)
		return tag(stateOf(l.id).text, 'bad');
	return isLoopback(l.host) && tag('local clients only', all.some(x => x.name === l.name && !isLoopback(x.host)) ? 'warn' : 'dim');
}

// Of one broker, or of all if id is undefined.
export function addressesCard(c, id) {
	const all = c.brokers.flatMap(b => b.listeners.map(l => ({ ...l, id: b.broker_id, fenced: b.is_fenced })));
	return card('addresses', 'Client addresses',
		h('span.dim', c.described ? 'Clients must be able to reach these advertised addresses.' : 'To see every listener, you need Describe on the cluster.'),
		table([['Broker', l => brokerLink(l.id)], ['Listener', l => [l.name, l.inter_broker && [' ', tag('inter-broker')]]],
			['Protocol', l => PROTOCOLS[l.security_protocol] ?? l.security_protocol, 'line'], ['Address', l => h('code', endpoint(l))],
			['Note', l => remark(l, all)],
		], all.filter(l => id === undefined || l.id === id), 'No addresses are known.'));
}
