// The question that prunes a storage or a backup store. It lists what the chosen retention removes.
import { signal, type Signal } from '@preact/signals';
import { useLayoutEffect, useState } from 'preact/hooks';
import { describeError, request } from '../../app/api';
import { may } from '../../app/rights';
import { filled } from '../../core/form-request';
import { toText, type Values } from '../../core/schema';
import { Advanced } from '../../forms/advanced';
import { runChange, type Row } from '../../forms/data';
import { Parameter } from '../../forms/parameter';
import { helpOf, labelOf, schemaOf } from '../../forms/schema';
import type { Method, Preview } from '../../gen/api';
import { confirm, type Question } from '../../ui/dialog';
import { bindTo, lacksPreview } from '../../ui/preview';
import { t as jobs } from '../../texts/backup-jobs';
import { t } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { t as preview } from '../../texts/preview';

const OF_STORAGE = '/nodes/{node}/storage/{storage}/prunebackups';
const OF_STORE = 'POST /nodes/{node}/backup-stores/{store}/prune';
const SNAPSHOTS_OF_STORE = 'GET /nodes/{node}/backup-stores/{store}/snapshots';
const RETENTION = 'prune-backups';
const TYPING_PAUSE_MS = 400;

interface Plan {
    removed: string[];
    total: number;
    /** Proxmox VE gives none, so the page cannot tell whether the bin keeps the backups. */
    preview?: Preview;
}

interface Target {
    name: string;
    method: string;
    address: Values;
    /** Says which retention holds while the user chooses none. */
    usual: string;
    readPlan: (params: Values) => Promise<Plan>;
}

async function readPlanOfStorage(params: Values): Promise<Plan> {
    const rows = await request<Row[]>(`GET ${OF_STORAGE}`, params);
    const preview = await request<Preview>(`DELETE ${OF_STORAGE}`, { ...params, preview: 1 }).catch(
        (error) => (lacksPreview(error) ? undefined : Promise.reject(error)),
    );
    const removed = rows.filter(({ mark }) => mark === 'remove').map(({ volid }) => toText(volid));
    return { removed, total: rows.length, preview };
}

async function readPlanOfStore(params: Values): Promise<Plan> {
    const [preview, rows] = await Promise.all([
        request<Preview>(OF_STORE, { ...params, preview: 1 }),
        request<Row[]>(SNAPSHOTS_OF_STORE, { node: params.node, store: params.store }),
    ]);
    if (preview.refusals?.length) throw new Error(preview.refusals[0].text);
    const removed = [...(preview.lost ?? []), ...(preview.recoverable ?? [])].map(({ name }) => toText(name));
    return { removed, total: rows.length, preview };
}

const isKept = ({ preview }: Plan) => preview !== undefined && !preview.lost?.length;

function PlanList({ plan }: { plan: Plan }) {
    const { removed, total } = plan;
    if (removed.length === 0) return <p>{t('pruneNothing')}</p>;
    return (
        <>
            <p>{t('pruneCount', { count: removed.length, total })}</p>
            {plan.preview && <h3>{common(isKept(plan) ? 'recoverable' : 'lost')}</h3>}
            <ul class="guest-names wraps" tabIndex={0} aria-label={t('backups')}>
                {removed.map((name) => (
                    <li>{name}</li>
                ))}
            </ul>
        </>
    );
}

interface FieldsProps {
    target: Target;
    choice: Signal<Values>;
    live: Signal<Partial<Question>>;
}

/** The user can agree only while the list belongs to the present choice. */
function usePlan({ target, choice, live }: FieldsProps) {
    const [found, setFound] = useState<{ plan?: Plan; problem?: string }>();
    const values = choice.value;
    useLayoutEffect(() => {
        let isCurrent = true;
        setFound(undefined);
        live.value = { ...live.peek(), blocked: true };
        const read = async () => {
            const result: typeof found = await target.readPlan({ ...filled(values), ...target.address }).then(
                (plan) => ({ plan }),
                (error) => ({ problem: describeError(error) }),
            );
            if (!isCurrent) return;
            setFound(result);
            const plan = result?.plan;
            live.value = plan?.removed.length
                ? { typeName: isKept(plan) ? undefined : target.name, digests: [plan.preview?.digest] }
                : { blocked: true };
        };
        const timer = setTimeout(read, Object.keys(values).length > 0 ? TYPING_PAUSE_MS : 0);
        return () => {
            isCurrent = false;
            clearTimeout(timer);
        };
    }, [target, live, values]);
    return found;
}

function PruneFields(props: FieldsProps) {
    const { target, choice } = props;
    const found = usePlan(props);
    const { fields } = schemaOf(target.method);
    const labelFor = (name: string) => (name === 'vmid' ? t('guest') : labelOf(name));
    const effective: Values = { [RETENTION]: target.usual, vmid: jobs('allGuests') };
    const input = (name: string) => (
        <Parameter
            key={name}
            name={name}
            label={labelFor(name)}
            field={fields[name]}
            value={choice.value[name] ?? ''}
            effective={effective[name]}
            help={name === RETENTION ? '' : undefined}
            onChange={(value) => (choice.value = { ...choice.peek(), [name]: value })}
        />
    );
    const filters = Object.keys(fields)
        .filter((name) => ![RETENTION, 'dry-run', 'preview', ...Object.keys(target.address)].includes(name))
        .filter(
            (name) => name !== 'for-good' || may(target.method as Method, { ...target.address, [name]: 1 }),
        )
        .map((name) => ({ value: name, label: labelFor(name), detail: helpOf(fields[name]) }));
    return (
        <>
            <div class="form-inputs">{input(RETENTION)}</div>
            <Advanced inputs={filters}>{input}</Advanced>
            {!found && (
                <p class="muted" role="status">
                    {preview('reading')}
                </p>
            )}
            {found?.problem && (
                <p class="alert" role="alert">
                    {found.problem}
                </p>
            )}
            {found?.plan && <PlanList plan={found.plan} />}
        </>
    );
}

async function prune(target: Target): Promise<void> {
    const choice = signal<Values>({});
    const live = signal<Partial<Question>>({ blocked: true });
    const title = `${t('prune')} · ${target.name}`;
    const fields = <PruneFields key={target} {...{ target, choice, live }} />;
    const verb = t('prune');
    if (!(await confirm({ title, verb, fields, live }))) return;
    const digest = bindTo(live.peek().digests?.[0], { title, verb, name: target.name });
    await runChange(
        title,
        request(target.method, { ...filled(choice.peek()), ...target.address, ...digest }),
    );
}

export function pruneStorage(node: string, storage: string): Promise<void> {
    return prune({
        name: storage,
        method: `DELETE ${OF_STORAGE}`,
        address: { node, storage },
        usual: jobs('retentionOfStorage'),
        readPlan: readPlanOfStorage,
    });
}

export function pruneStore(node: string, store: string): Promise<void> {
    return prune({
        name: store,
        method: OF_STORE,
        address: { node, store },
        usual: t('retentionOfStore'),
        readPlan: readPlanOfStore,
    });
}
