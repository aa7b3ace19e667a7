// The offered versions of Kubernetes.
import type { Row } from '../../forms/data';
import { Section } from '../../forms/section';
import { t as fleets } from '../../texts/fleets';
import { t } from '../../texts/kubernetes';
import { Head, type Column } from '../../ui/parts';

function showSupport({ supported, 'end-of-life': date }: Row): string {
    return date ? t(supported ? 'until' : 'ended', { date: String(date) }) : '';
}

const minorOf = ({ version }: Row) => Number(String(version).split('.')[1]);

export default function KubernetesVersions() {
    const columns: Column<Row>[] = [
        { title: fleets('version'), cell: ({ version }) => String(version) },
        { title: t('support'), cell: showSupport },
        { title: t('tests'), cell: ({ tried }) => t(tried ? 'tried' : 'untried') },
    ];
    return (
        <>
            <Head title="Kubernetes" />
            <Section
                thing="kubernetesVersion"
                title={t('versions')}
                api="/cluster/kubernetes-versions"
                id="version"
                back={{ href: '/kubernetes', label: 'Kubernetes' }}
                order={(a, b) => minorOf(b) - minorOf(a)}
                columns={columns}
                first={['version', 'end-of-life']}
                refusal={({ own }) => (own ? undefined : t('builtIn'))}
                edit={() => false}
            />
        </>
    );
}
