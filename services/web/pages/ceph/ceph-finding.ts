// A finding about Ceph in the user's language.
import { sayCoded } from '../../app/messages';
import type { Api } from '../../gen/api';

type Finding = Api['GET /cluster/ceph/health']['out'][number];

/** Ceph's own summary has figures that the translation lacks, so it becomes the first detail. */
export function translateFinding(finding: Finding): Finding {
    const { advice, values, summary = '', details = [] } = finding;
    const say = (part: string) => sayCoded('ceph-findings', { code: `${advice}-${part}`, values });
    if (!say('summary')) return finding;
    return {
        ...finding,
        summary: say('summary')!,
        meaning: say('meaning') ?? finding.meaning,
        remedy: say('remedy') ?? finding.remedy,
        details: values?.length ? details : [summary, ...details],
    };
}
