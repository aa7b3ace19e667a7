// The mappings of PCI devices, USB devices and folders, and the custom CPU models.
import { request } from '../../app/api';
import { parseProperty } from '../../core/property';
import { toText } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section } from '../../forms/section';
import { Subtabs } from '../../forms/subtabs';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/mappings';
import { t as places } from '../../texts/places';
import { MappingEntries, type MappingKind } from './mapping-entries';
import { NodesTabs } from '../node/nodes-tabs';
import type { PlaceProps } from '../places';

const entriesOf = (row: Row) => (Array.isArray(row.map) ? row.map.map(toText) : []);
const removal = () => ({ lost: [t('lostStart')] });

function Mappings({ kind }: { kind: MappingKind }) {
    const api = `/cluster/mapping/${kind}`;
    // The entries contain commas, so the form shows one on each line.
    const read = async (id: string) => {
        const mapping = await request<Row>(`GET ${api}/{id}`, { id });
        return { ...mapping, map: entriesOf(mapping).join('\n') };
    };
    const entries = (row: Row) =>
        entriesOf(row)
            .map((entry) => parseProperty(entry, {}))
            .map(({ node, path, id }) => <div>{`${node}: ${path ?? id}`}</div>);
    const form: Partial<FormSpec> = {
        controls: { map: (input) => <MappingEntries {...input} kind={kind} /> },
        labels: { id: labelOf('name') },
    };
    return (
        <Section
            thing="mapping"
            title={t(kind)}
            api={api}
            id="id"
            columns={['id', { title: labelOf('map'), cell: entries }, 'description']}
            first={['id', 'map', 'description']}
            empty={t('noMappings')}
            add={{ ...form, initial: { map: `node=${nodeNames()[0]}` } }}
            edit={(row) => ({ ...form, reread: () => read(toText(row.id)) })}
            remove={removal}
        />
    );
}

function CpuModels() {
    return (
        <Section
            thing="cpuModel"
            title={t('cpu')}
            api="/cluster/qemu/custom-cpu-models"
            id="cputype"
            columns={['cputype', 'reported-model', 'flags']}
            first={['cputype', 'reported-model', 'flags']}
            empty={t('noModels')}
            remove={removal}
        />
    );
}

const views = {
    pci: () => <Mappings kind="pci" />,
    usb: () => <Mappings kind="usb" />,
    dir: () => <Mappings kind="dir" />,
    cpu: CpuModels,
};

export default function MappingsPlace({ params }: PlaceProps) {
    const tabs = (['pci', 'usb', 'dir', 'cpu'] as const).map((name) => ({
        name,
        title: t(name),
        view: views[name],
    }));
    return (
        <Subtabs
            label={places('mappings')}
            base="/mappings"
            tabs={tabs}
            current={params.tab}
            row={NodesTabs}
        />
    );
}
