// Says a rule of the firewall as a sentence.
import type { Values } from '../../core/schema';
import { t } from '../../texts/firewall';

export function serviceOf({ macro, proto, dport, sport, 'icmp-type': icmp }: Values): string {
    const words = [
        macro,
        proto && (/^\d+$/.test(proto) ? t('protocolNumber', { proto }) : proto.toUpperCase()),
        icmp && t('icmpType', { icmp }),
        dport && t('port', { dport }),
        sport && t('sourcePort', { sport }),
    ];
    return words.filter(Boolean).join(' ') || t('traffic');
}

export function sentenceOf(rule: Values): string {
    const { type, action, source, dest, iface } = rule;
    if (!type || !action) return t('unreadable');
    const on = iface ? t('onInterface', { iface }) : '';
    if (type === 'group') return t('groupSentence', { group: action, on });
    return t('sentence', {
        action: t.known(action),
        direction: t.known(`${type}Traffic`),
        service: serviceOf(rule),
        from: source ? t('fromSource', { source }) : '',
        to: dest ? t('toDest', { dest }) : '',
        on,
    });
}
