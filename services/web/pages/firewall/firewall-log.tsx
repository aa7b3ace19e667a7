// The newest lines of the firewall log. A refused packet leads to a rule that allows it.
import { useState } from 'preact/hooks';
import type { Result } from '../../app/methods';
import { findGuest } from '../../app/resources';
import { go, query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { allowingRule, parseLogLine, type LogEntry } from '../../core/network/firewall';
import { Filter } from '../../forms/section';
import { Button } from '../../ui/button';
import { Empty, Loaded } from '../../ui/parts';
import { t } from '../../texts/firewall';
import { guestScope, keyOf, lacksIn, read, type Scope, type ScopeProps } from './firewall-scope';
import { outcomeOf, VerdictIcon } from './firewall-verdict';

const LOG_MS = 2000;
const LINES = 100;

type Lines = Result<'GET /nodes/{node}/firewall/log'>;

/** The log of a node also has the lines of its guests, whose rules are their own. */
function AllowButton({ scope, entry }: ScopeProps & { entry: LogEntry }) {
    const rule = allowingRule(entry);
    const guest = findGuest(String(entry.vmid));
    const owner = entry.vmid === 0 ? scope : guest && guestScope(guest);
    if (!rule || !owner) return null;
    const open = () => go(owner.href('rules', { action: 'allow', for: String(new URLSearchParams(rule)) }));
    return (
        <Button refusal={lacksIn(owner, 'POST', 'rules')} onClick={open}>
            {t('allowThis')}
        </Button>
    );
}

function LogLine({ scope, text }: ScopeProps & { text: string }) {
    const entry = parseLogLine(text);
    if (!entry?.packet.SRC) return <li class="fw-raw">{text}</li>;
    const { PROTO, SRC, DST, DPT } = entry.packet;
    const service = DPT ? `${PROTO} ${t('port', { dport: DPT })}` : PROTO;
    return (
        <li>
            <VerdictIcon action={entry.decision.replace('policy ', '')} />
            <div class="fw-text">
                <b>{outcomeOf(entry.decision)}</b>: {t('packet', { service, source: SRC, dest: DST })}
                <small class="fw-raw muted">{text}</small>
            </div>
            <AllowButton {...{ scope, entry }} />
        </li>
    );
}

function NoLines({ scope }: { scope: Scope }) {
    return (
        <Empty title={t('noLines')} text={t('noLinesWhy')}>
            <a href={scope.href('options', { edit: 'log_level_in' })}>{t('logRefused')}</a>
        </Empty>
    );
}

export function Log({ scope }: ScopeProps) {
    const search = query.value.get('q') ?? '';
    const filter = { tail: '1', limit: String(LINES), ...(search && { search }) };
    const log = useLoad(keyOf(scope, `log ${search}`), () => read<Lines>(scope, 'log', filter), LOG_MS);
    const [held, setHeld] = useState<{ search: string; lines?: Lines }>();
    const paused = held?.search === search ? held.lines : undefined;
    const show = (lines: Lines) => {
        if (lines.length === 0)
            return search ? <Empty title={t('noLineMatches')} /> : <NoLines scope={scope} />;
        return (
            <ol class="card fw-rules fw-log">
                {lines.map((_, index) => {
                    const { n, t: text = '' } = lines[lines.length - 1 - index];
                    return <LogLine key={n} {...{ scope, text }} />;
                })}
            </ol>
        );
    };
    return (
        <div class="page">
            <div class="row">
                <Filter />
                <span class="muted">{t('newestFirst', { count: LINES })}</span>
                <Button
                    icon={paused ? 'play' : 'pause'}
                    onClick={() => setHeld(paused ? undefined : { search, lines: log.data })}
                >
                    {t(paused ? 'follow' : 'pause')}
                </Button>
            </div>
            <Loaded from={log}>{(lines) => show(paused ?? lines)}</Loaded>
        </div>
    );
}
