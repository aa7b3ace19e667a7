// The filters of routes: prefix lists and route maps.
import type { Values } from '../../core/schema';
import { itemsOf, kept, routeMapNames, type Sdn } from '../../core/network/sdn';
import { ItemList } from '../../forms/item-list';
import { wordFor } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t as network } from '../../texts/network';
import { filterTexts } from '../../texts/network-inputs';
import { t } from '../../texts/routing';
import { SDN, useSdn } from './network-data';
import { PendingSection, requiredInputs } from './network-section';

const ORDER_STEP = 10;
const WITHOUT_VALUE = /peer-address$|unchanged$|prefer-global$|^on-match-next$/;
const ROUTE_TYPES = ['ead', 'macip', 'multicast', 'es', 'prefix'];

const partsFor = ({ key = '' }: Values) => (WITHOUT_VALUE.test(key) ? ['key'] : ['key', 'value']);

function describePrefixes({ entries }: Values) {
    return itemsOf(entries).map(({ action, prefix, ge, le }) => (
        <div>
            {[wordFor('entries.action', action), prefix, ge && `≥ /${ge}`, le && `≤ /${le}`]
                .filter(Boolean)
                .join(' ')}
        </div>
    ));
}

export function PrefixLists() {
    return (
        <PendingSection
            thing="prefixList"
            kind="prefixLists"
            title={network('prefix-lists')}
            addTitle={t('newPrefixList')}
            api={`${SDN}/prefix-lists`}
            item={`${SDN}/prefix-lists/{id}`}
            columns={[
                { title: common('name'), cell: ({ id }) => id },
                { title: t('entries'), cell: describePrefixes },
            ]}
            empty={t('noPrefixLists')}
            form={() => ({ ...filterTexts(), first: ['id', 'entries'] })}
        />
    );
}

function ruleForm(sdn: Sdn, rule?: Values): Partial<FormSpec> {
    const propose = ({ 'route-map-id': map }: Values) => {
        const orders = sdn.routeRules
            .filter((other) => other['route-map-id'] === map)
            .map(({ order }) => Number(order));
        return { action: 'permit', order: String(Math.max(0, ...orders) + ORDER_STEP) };
    };
    const offers = ({ key = '' }: Values) => {
        if (key.endsWith('prefix-list')) return { value: kept(sdn.prefixLists).map(({ id }) => id) };
        return { value: key === 'route-type' ? ROUTE_TYPES : undefined };
    };
    return {
        ...filterTexts(),
        first: ['route-map-id', 'order', 'action', 'match', 'set'],
        initial: rule ? undefined : propose,
        extra: requiredInputs(`POST ${SDN}/route-maps/entries`, ['action']),
        suggestions: { 'route-map-id': routeMapNames(sdn) },
        choices: (values) => ({
            action: ['permit', 'deny'].map((value) => ({ value, label: wordFor('entries.action', value) })),
            call: routeMapNames(sdn).filter((name) => name !== values['route-map-id']),
        }),
        controls: {
            match: (input) => <ItemList {...input} offers={offers} />,
            set: (input) => <ItemList {...input} partsFor={partsFor} />,
            'exit-action': (input) => <ItemList {...input} partsFor={partsFor} />,
        },
    };
}

function describeItems(name: string, text: string) {
    return itemsOf(text).map(({ key, value }) => (
        <div>{wordFor(`${name}.key`, key) + (value ? `: ${value}` : '')}</div>
    ));
}

export function RouteMaps() {
    const sdn = useSdn();
    return (
        <PendingSection
            thing="routeRule"
            kind="routeRules"
            title={network('route-maps')}
            addTitle={t('newRule')}
            api={`${SDN}/route-maps/entries`}
            item={`${SDN}/route-maps/entries/{route-map-id}/entry/{order}`}
            columns={[
                { title: t('mapAndOrder'), cell: (rule) => `${rule['route-map-id']} · ${rule.order}` },
                { title: t('result'), cell: ({ action }) => wordFor('entries.action', action) },
                {
                    title: t('conditions'),
                    cell: ({ match }) => (match ? describeItems('match', match) : t('anyRoute')),
                    minor: true,
                },
                { title: t('changes'), cell: ({ set }) => describeItems('set', set), minor: true },
            ]}
            empty={t('noRouteMaps')}
            form={(rule) => ruleForm(sdn, rule)}
        />
    );
}
