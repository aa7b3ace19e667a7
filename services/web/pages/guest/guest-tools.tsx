// The second row of tabs in the tools of a VM.
import { lacksOn } from '../../app/rights';
import { SubtabLinks } from '../../forms/subtabs';
import { t } from '../../texts/guest';
import type { GuestProps } from './guest-tabs';

const TOOLS = [
    ['agent', 'GET ~/agent/info'],
    ['monitor', 'POST ~/monitor'],
] as const;

export function ToolTabs({ guest, current }: GuestProps & { current: string }) {
    const { vmid } = guest;
    const links = TOOLS.filter(([, method]) => !lacksOn(guest, method)).map(([name]) => ({
        href: `/guest/${vmid}/${name}`,
        title: t(name),
    }));
    return <SubtabLinks label={t('tools')} links={links} current={`/guest/${vmid}/${current}`} />;
}
