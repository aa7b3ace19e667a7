// The report of a node, to copy into a support request.
import { useState } from 'preact/hooks';
import { useCall } from '../../app/use-api';
import { WidePanel } from '../../forms/panel';
import { CopyButton } from '../../ui/button';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/system';

export function NodeReport({ node }: { node: string }) {
    const [hides, setHides] = useState(true);
    const report = useCall('GET /nodes/{node}/report', { node, 'hide-addresses': hides });
    return (
        <WidePanel title={t('report')}>
            <p class="muted">{t('reportText')}</p>
            <div class="row">
                <label class="check grow">
                    <input type="checkbox" checked={hides} onChange={() => setHides(!hides)} />
                    {t('hideAddresses')}
                </label>
                {report.data && <CopyButton text={report.data} />}
            </div>
            <Loaded from={report}>{(text) => <pre>{text}</pre>}</Loaded>
        </WidePanel>
    );
}
