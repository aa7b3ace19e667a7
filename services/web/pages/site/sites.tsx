// The list of sites, with the forms that link two clusters.
import { useEffect } from 'preact/hooks';
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { hasSites, refreshSites, sites, type Site } from '../../app/sites';
import type { Values } from '../../core/schema';
import { atSite } from '../../core/site';
import { Secret } from '../../forms/answer';
import { noteChange, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { Radios } from '../../forms/radios';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { inviteTexts, siteTexts, t } from '../../texts/sites';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Head, type Column } from '../../ui/parts';
import { countGuests, SiteState } from './sites-card';

const productOf = (type: unknown) => (type === 'pve' ? 'Proxmox VE' : 'Atoll');

/** A pasted text may have been wrapped on its way. */
function withoutBlanks(values: Values): Values {
    return { ...values, invitation: (values.invitation ?? '').replace(/\s/g, '') };
}

function addForm(): Partial<FormSpec> {
    const options = [
        { value: 'atoll', label: productOf('atoll'), detail: t('byInvitation') },
        { value: 'pve', label: productOf('pve'), detail: t('byToken') },
    ];
    return {
        ...siteTexts(),
        extra: { product: { type: 'string' } },
        initial: { product: 'atoll' },
        first: ['product', 'site', 'invitation', 'addresses', 'token', 'fingerprints', 'comment'],
        controls: { product: (input) => <Radios {...input} options={options} /> },
        absent: ({ product }) => (product === 'pve' ? ['invitation'] : ['token', 'fingerprints']),
        needed: ({ product }) => ['site', ...(product === 'pve' ? ['addresses', 'token'] : ['invitation'])],
        effective: ({ product }) => ({ addresses: product === 'pve' ? '' : t('invitedAddresses') }),
        toRequest: withoutBlanks,
        onDone: () => void refreshSites(),
    };
}

function editForm({ type }: Row): Partial<FormSpec> {
    const { labels, help } = siteTexts();
    return {
        labels,
        help: { ...help, invitation: t('keepsSecret'), token: t('keepsSecret') },
        first: ['addresses', ...(type === 'pve' ? ['fingerprints', 'token'] : ['invitation']), 'comment'],
        toRequest: withoutBlanks,
    };
}

function InvitePanel() {
    const result = (answer: unknown) => (
        <div class="stack">
            <Secret text={answer as string} />
            <p>{t('inviteNext')}</p>
        </div>
    );
    return (
        <FormPanel
            title={t('invite')}
            verb={t('inviteVerb')}
            method="POST /cluster/sites/invitation"
            {...inviteTexts()}
            effective={{ addresses: t('nodeAddresses') }}
            result={result}
            onClose={closePanel}
        >
            <Note text={t('inviteRisk')} />
        </FormPanel>
    );
}

function columns(): Column<Row>[] {
    const state = (site: Site) => (
        <>
            <SiteState {...site} />
            {site.error && <small class="muted">{site.error}</small>}
        </>
    );
    const own: Column<Site>[] = [
        { title: common('name'), cell: ({ site }) => site },
        { title: common('status'), cell: state },
        { title: common('type'), cell: ({ type }) => productOf(type), minor: true },
        { title: common('nodes'), cell: ({ nodes }) => nodes, minor: true },
        { title: common('guests'), cell: countGuests, minor: true },
        { title: t('address'), cell: ({ address, addresses }) => address ?? addresses, minor: true },
    ];
    return own as Column<Row>[];
}

function removal(row: Row) {
    const site = String(row.site);
    return {
        title: t('removeQuestion', { site }),
        verb: t('remove'),
        lost: [t('lostLink')],
        kept: [t('keptGuests'), ...(row.tokenid ? [t('keptToken', { token: String(row.tokenid) })] : [])],
        call: () => call('DELETE /sites/{site}', { site }).then(() => refreshSites()),
    };
}

export default function Sites() {
    useEffect(noteChange, [sites.value]); // the state of a link changes without an event
    return (
        <>
            <Head title={places('sites')} />
            <Section
                thing="site"
                title={places('sites')}
                api="/sites"
                id="site"
                columns={[...columns(), 'comment']}
                empty={t('empty')}
                link={({ site }) => atSite(String(site), '/')}
                add={addForm()}
                edit={editForm}
                remove={removal}
                panel={query.value.get('action') === 'invite' && <InvitePanel />}
            >
                {hasSites.value && (
                    <a class="btn" href="/sites/updates">
                        {places('siteUpdates')}
                    </a>
                )}
                <Button
                    icon="globe"
                    refusal={lacks('POST /cluster/sites/invitation')}
                    onClick={() => openPanel({ action: 'invite' })}
                >
                    {t('invite')}
                </Button>
            </Section>
        </>
    );
}
