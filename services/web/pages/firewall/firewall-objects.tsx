// The aliases, IP sets and security groups that firewall rules refer to.
import { query } from '../../app/router';
import { say, sayTerm } from '../../app/messages';
import { isOn, toText } from '../../core/schema';
import { useFresh, type Row } from '../../forms/data';
import { Input, type InputProps } from '../../forms/input';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import type { Column } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { aliasTexts, entryTexts } from '../../texts/firewall-inputs';
import { change, guarded } from './firewall-guard';
import { readRefs } from './firewall-rule-form';
import { Rules } from './firewall-rules';
import { CLUSTER, keyOf, read, type Scope, type ScopeProps } from './firewall-scope';

function addressColumn(): Column<Row> {
    const cell = ({ cidr, nomatch, fault }: Row) => (
        <>
            {toText(cidr)} {isOn(nomatch) && <span class="tag">{t('excluded')}</span>}
            {Boolean(fault) && (
                <div class="bad">{t('notInForce', { fault: sayTerm(say(toText(fault))) })}</div>
            )}
        </>
    );
    return { title: t('address'), cell };
}

/** The API checks these names with a pattern, which is that of a format. */
const nameInput = (input: InputProps) => (
    <Input {...input} field={{ ...input.field, format: 'pve-configid' }} />
);
const controls = { name: nameInput, rename: nameInput, group: nameInput };

export function Aliases({ scope }: ScopeProps) {
    const api = `${scope.api}/aliases`;
    const edit = (row: Row): Partial<FormSpec> => ({
        ...aliasTexts(),
        ...guarded(`PUT ${api}/{name}`, [], { cidr: toText(row.cidr), comment: toText(row.comment) }),
        first: ['rename', 'cidr', 'comment'],
        controls,
        reread: async () => ({
            ...(await read<Row>(scope, 'aliases/{name}', { name: toText(row.name) })),
            rename: row.name,
        }),
    });
    return (
        <Section
            thing="alias"
            title={t('aliases')}
            api={api}
            params={scope.params}
            id="name"
            columns={['name', addressColumn(), 'comment']}
            empty={t('noAliases')}
            add={{ ...aliasTexts(), ...guarded(`POST ${api}`), title: t('newAlias'), controls }}
            edit={edit}
            remove={({ name, cidr }) => ({
                lost: [toText(cidr)],
                call: () => change(`DELETE ${api}/{name}`, { ...scope.params, name }),
            })}
        />
    );
}

/** The method that creates a set or a group also changes one, if it gets the old name as `rename`. */
function renameForm(scope: Scope, below: string, key: string, row: Row): Partial<FormSpec> {
    const name = toText(row[key]);
    const reread = async () => {
        const found = (await read<Row[]>(scope, below)).find((other) => other[key] === name);
        if (!found) throw new Error(common('notFound'));
        return found;
    };
    return {
        ...guarded(`POST ${scope.api}/${below}`, [], { [key]: name, comment: toText(row.comment) }),
        fixed: { ...scope.params, rename: name },
        controls,
        labels: { [key]: common('name') },
        help: { [key]: t('usersFollow') },
        reread,
    };
}

function Entries({ scope, name }: ScopeProps & { name: string }) {
    const api = `${scope.api}/ipset/{name}`;
    const params = { ...scope.params, name };
    const aliases = useFresh(keyOf(scope, 'aliases'), () => readRefs(scope, { type: 'alias' }), 0).data ?? [];
    return (
        <Section
            thing="address"
            title={t('setNamed', { name })}
            back={{ href: scope.href('ipsets'), label: t('ipsets') }}
            {...{ api, params }}
            id="cidr"
            columns={[addressColumn(), 'comment']}
            first={['cidr', 'nomatch', 'comment']}
            empty={t('noEntries')}
            add={{
                ...entryTexts(),
                ...guarded(`POST ${api}`),
                title: t('newEntry'),
                suggestions: { cidr: aliases },
            }}
            edit={({ nomatch = 0, comment }) => ({
                ...entryTexts(),
                ...guarded(`PUT ${api}/{cidr}`, [], { nomatch: toText(nomatch), comment: toText(comment) }),
            })}
            remove={({ cidr }) => ({
                lost: [toText(cidr)],
                call: () => change(`DELETE ${api}/{cidr}`, { ...params, cidr }),
            })}
        />
    );
}

/** A set with entries needs force=1, which would also skip the check for a lock-out. Only one set can cause that. */
async function removeSet(scope: Scope, name: string): Promise<unknown> {
    const method = `DELETE ${scope.api}/ipset/{name}`;
    if (scope.kind !== 'cluster' || name.toLowerCase() !== 'management')
        return change(method, { ...scope.params, name, force: 1 });
    if ((await read<Row[]>(scope, 'ipset/{name}', { name })).length > 0) throw new Error(t('emptyItFirst'));
    return change(method, { name });
}

export function IpSets({ scope }: ScopeProps) {
    const chosen = query.value.get('set');
    if (chosen) return <Entries key={chosen} scope={scope} name={chosen} />;
    const api = `${scope.api}/ipset`;
    const special = scope.kind === 'cluster' ? ['management', 'blacklist'] : ['ipfilter-net0'];
    const names = special.map((value) => ({ value, label: value, detail: t.known(value) }));
    return (
        <Section
            thing="ipset"
            title={t('ipsets')}
            api={api}
            params={scope.params}
            id="name"
            columns={['name', 'comment']}
            link={({ name }) => scope.href('ipsets', { set: toText(name) })}
            empty={t('noSets')}
            add={{
                ...guarded(`POST ${api}`, ['rename']),
                title: t('newSet'),
                controls,
                suggestions: { name: names },
                effective: { name: t('anyName') },
                help: { name: '' },
            }}
            edit={(row) => renameForm(scope, 'ipset', 'name', row)}
            remove={({ name }) => ({ lost: [t('itsEntries')], call: () => removeSet(scope, toText(name)) })}
        />
    );
}

export function Groups() {
    const chosen = query.value.get('group');
    if (chosen) return <Rules key={chosen} scope={CLUSTER} group={chosen} />;
    return (
        <Section
            thing="securityGroup"
            title={t('groups')}
            api={`${CLUSTER.api}/groups`}
            id="group"
            columns={['group', 'comment']}
            link={({ group }) => CLUSTER.href('groups', { group: toText(group) })}
            empty={t('noGroups')}
            add={{
                method: `POST ${CLUSTER.api}/groups`,
                title: t('newGroup'),
                controls,
                hide: ['rename'],
                labels: { group: common('name') },
                help: { group: '' },
            }}
            edit={(row) => renameForm(CLUSTER, 'groups', 'group', row)}
            remove={() => ({ text: t('groupMustBeEmpty'), lost: [] })}
        />
    );
}
