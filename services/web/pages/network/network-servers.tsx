// The IPAMs and the DNS servers that zones can use. A change takes effect at once.
import type { Values } from '../../core/schema';
import { BUILT_IN_IPAM, ipamOf, kept, type Sdn } from '../../core/network/sdn';
import type { Row } from '../../forms/data';
import { Radios } from '../../forms/radios';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import type { Column } from '../../ui/parts';
import { dnsTexts, ipamTexts, t } from '../../texts/addresses';
import { t as common } from '../../texts/common';
import { t as network } from '../../texts/network';
import { SDN, useSdn } from './network-data';
import { requiredInputs } from './network-section';

const IPAM_TYPES = ['netbox', 'phpipam'] as const;

/** `settings` are those by which a zone names a server. The first one also identifies the row. */
function columnsOf(sdn: Sdn, settings: string[]): Column<Row>[] {
    const [id] = settings;
    const zonesOf = (server: Row) =>
        kept(sdn.zones)
            .filter((zone) =>
                settings.some((name) => (name === 'ipam' ? ipamOf(zone) : zone[name]) === server[id]),
            )
            .map(({ zone }) => zone)
            .join(', ');
    return [
        { title: common('name'), cell: (server) => String(server[id]) },
        { title: common('type'), cell: ({ type }) => t.known(String(type)) },
        { title: t('url'), cell: ({ url = '' }) => String(url), minor: true },
        { title: network('zones'), cell: zonesOf, minor: true },
    ];
}

const warnOfPlainText = ({ url = '' }: Values) => [url.startsWith('http:') && { text: t('unencrypted') }];
const withoutTls = ({ url = '' }: Values) => (url.startsWith('http:') ? ['fingerprint'] : []);

function ipamForm(isNew: boolean): Partial<FormSpec> {
    const options = IPAM_TYPES.map((value) => ({ value, label: t(value), detail: t(`${value}About`) }));
    const { labels, help } = ipamTexts();
    return {
        labels,
        help: { ...help, ...(!isNew && { token: t('secretStays') }) },
        first: ['type', 'ipam', 'url', 'token', 'section', 'fingerprint'],
        hide: ['lock-token'],
        initial: isNew ? { type: 'netbox' } : undefined,
        extra: requiredInputs(`POST ${SDN}/ipams`, ['url', 'section', ...(isNew ? ['token'] : [])]),
        absent: (values) => [...(values.type === 'phpipam' ? [] : ['section']), ...withoutTls(values)],
        controls: { type: (input) => <Radios {...input} options={options} /> },
        notes: warnOfPlainText,
    };
}

function dnsForm(isNew: boolean): Partial<FormSpec> {
    const { labels, help } = dnsTexts();
    return {
        labels,
        help: { ...help, ...(!isNew && { key: t('secretStays') }) },
        first: ['dns', 'url', 'key', 'fingerprint'],
        hide: ['lock-token', 'type', 'reversev6mask'],
        initial: isNew ? { type: 'powerdns' } : undefined,
        extra: requiredInputs(`POST ${SDN}/dns`, ['url', ...(isNew ? ['key'] : [])]),
        absent: withoutTls,
        notes: warnOfPlainText,
    };
}

export function Ipams() {
    return (
        <Section
            thing="ipam"
            title={network('ipams')}
            api={`${SDN}/ipams`}
            id="ipam"
            columns={columnsOf(useSdn(), ['ipam'])}
            empty={t('noIpams')}
            add={{ title: t('newIpam'), ...ipamForm(true) }}
            edit={({ type }) => type !== 'pve' && ipamForm(false)}
            remove={({ ipam }) => ipam !== BUILT_IN_IPAM && { kept: [t('serverData')] }}
        />
    );
}

export function NameServers() {
    return (
        <Section
            thing="dnsServer"
            title={network('dns')}
            api={`${SDN}/dns`}
            id="dns"
            columns={columnsOf(useSdn(), ['dns', 'reversedns'])}
            empty={t('noNameServers')}
            add={{ title: t('newNameServer'), ...dnsForm(true) }}
            edit={() => dnsForm(false)}
            remove={() => ({ kept: [t('serverData')] })}
        />
    );
}
