// The head and the tabs of a node.
import { store } from '../../app/resources';
import { SubtabLinks } from '../../forms/subtabs';
import { MaintenanceMark } from '../../ui/guest-marks';
import { StateIcon } from '../../ui/icon';
import { Menu } from '../../ui/menu';
import { Empty, Head, Tabs } from '../../ui/parts';
import { t } from '../../texts/common';
import { formatDuration } from '../../words/format';
import { nodeMenu } from './node-actions';
import { tabsOfNode } from './node-tabs';
import type { PlaceProps } from '../places';

export default function NodePlace({ params: { node, tab = 'summary' } }: PlaceProps) {
    const resource = store.get(`node/${node}`);
    const all = tabsOfNode(node);
    const { view: View, under: group = tab } = all.find(({ name }) => name === tab) ?? {};
    if (!resource || !View) {
        return (
            <>
                <Head title={node} />
                <Empty title={t('notFound')} />
            </>
        );
    }
    const links = all
        .filter(({ name, under }) => (under ?? name) === group)
        .map(({ name, title }) => ({ href: `/node/${node}/${name}`, title: title() }));
    const tabs = all
        .filter(({ under }) => !all.some(({ name }) => name === under))
        .map(({ name, title }) => ({
            href: `/node/${node}/${name}`,
            label: title(),
            current: name === tab || name === group,
        }));
    const details = [t('node'), t.known(resource.status), resource.uptime && formatDuration(resource.uptime)];
    return (
        <>
            <Head
                title={node}
                icon={<StateIcon resource={resource} />}
                detail={
                    <>
                        {details.filter(Boolean).join(' · ')} <MaintenanceMark node={resource} />
                    </>
                }
            >
                <Menu label={t('actions')} kind="plain" text items={() => nodeMenu(node)} />
            </Head>
            <Tabs label={node} tabs={tabs} />
            {links.length > 1 && (
                <SubtabLinks label={links[0].title} links={links} current={`/node/${node}/${tab}`} />
            )}
            <View key={node} node={node} />
        </>
    );
}
