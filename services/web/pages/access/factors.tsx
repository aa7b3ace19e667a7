// The second factors of one user, or of all users.
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { isOn, toText } from '../../core/schema';
import { runChange, type Row } from '../../forms/data';
import { openPanel } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import { Section, type RowAction } from '../../forms/section';
import { Button } from '../../ui/button';
import { factorInputs, t } from '../../texts/factors';
import { formatTime } from '../../words/format';
import { FACTOR_FORMS, useConfirmation } from './factor-forms';

const ITEM = '/access/tfa/{userid}/{id}';
const KINDS = ['totp', 'webauthn', 'recovery'] as const;

async function readFactors(only?: string): Promise<Row[]> {
    const users = await call('GET /access/tfa', {});
    return users
        .filter(({ userid }) => !only || userid === only)
        .flatMap(({ userid, entries = [], ...locks }) =>
            entries.map((entry) => ({
                ...entry,
                userid,
                key: `${userid}/${entry.id}`,
                locked: Boolean(locks['tfa-locked-until'] || (entry.type === 'totp' && locks['totp-locked'])),
            })),
        );
}

function stateOf(row: Row) {
    if (row.locked) return <span class="warn">{t('locked')}</span>;
    if (!isOn(row.enable)) return t('disabled');
    return row.type === 'recovery' ? t('keysLeft', { count: Number(row.remaining) }) : t('active');
}

/** Without a user, lists the factors of all users for an administrator. */
export default function Factors({ userid }: { userid?: string }) {
    const confirmation = useConfirmation();
    const address = (row: Row) => ({ userid: toText(row.userid), id: toText(row.id) });
    const kindOf = (row: Row) => t.known(toText(row.type));
    const remove: RowAction = {
        name: 'remove',
        icon: 'trash',
        label: t('remove'),
        note: t('removeNote'),
        form: (row) => ({
            method: `DELETE ${ITEM}`,
            fixed: address(row),
            only: confirmation,
            destroys: true,
            ...factorInputs(),
        }),
    };
    const unlock: RowAction = {
        name: 'unlock',
        icon: 'lock',
        label: t('unlock'),
        applies: (row) => !userid && Boolean(row.locked),
        refusal: (row) => lacks('PUT /access/users/{userid}/unlock-tfa', address(row)),
        run: (row) =>
            void runChange(
                t('unlock'),
                call('PUT /access/users/{userid}/unlock-tfa', { userid: toText(row.userid) }),
            ),
    };
    const adding = KINDS.find((kind) => kind === query.value.get('action'));
    const AddForm = adding && FACTOR_FORMS[adding];
    return (
        <Section
            thing="factor"
            title={t('secondFactors')}
            api="/access/tfa"
            item={ITEM}
            id="key"
            read={() => readFactors(userid)}
            nameOf={(row) => toText(row.description) || kindOf(row)}
            menuName={(row) => `${toText(row.userid)} ${toText(row.description) || kindOf(row)}`}
            columns={[
                ...(userid ? [] : ['userid']),
                { title: labelOf('type'), cell: kindOf },
                { title: t('name'), cell: (row) => toText(row.description) },
                { title: t('state'), cell: stateOf },
                { title: t('created'), cell: (row) => formatTime(Number(row.created)), minor: true },
            ]}
            empty={t(userid ? 'noFactors' : 'nobodyHasFactors')}
            add={false}
            edit={(row) => ({
                fixed: address(row),
                only: ['description', 'enable', ...confirmation],
                reread: () => call(`GET ${ITEM}`, address(row)),
                ...factorInputs(),
            })}
            remove={() => false}
            actions={[unlock, remove]}
            panel={userid && AddForm && <AddForm userid={userid} confirmation={confirmation} />}
        >
            {userid &&
                KINDS.map((kind) => (
                    <Button icon="plus" onClick={() => openPanel({ action: kind })}>
                        {t(kind)}
                    </Button>
                ))}
        </Section>
    );
}
