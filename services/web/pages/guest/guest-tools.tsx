// The second row of tabs in the tools of a VM.
import { may } from '../../app/rights';
import { SubtabLinks } from '../../forms/subtabs';
import { t } from '../../texts/guest';
import type { GuestProps } from './guest-tabs';

const TOOLS = [
    ['agent', 'VM.GuestAgent.Audit'],
    ['monitor', 'Sys.Audit'],
] as const;

export function ToolTabs({ guest: { vmid }, current }: GuestProps & { current: string }) {
    const links = TOOLS.filter(([, privilege]) => may(`/vms/${vmid}`, privilege)).map(([name]) => ({
        href: `/guest/${vmid}/${name}`,
        title: t(name),
    }));
    return <SubtabLinks label={t('tools')} links={links} current={`/guest/${vmid}/${current}`} />;
}
