// The gallery of images for a new guest.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { lacks, lacksOn, may } from '../../app/rights';
import { go, setQuery } from '../../app/router';
import { fileOf, isDriverIso, searchTiles, type GuestKind, type Tile } from '../../core/guest/gallery';
import type { Guest } from '../../core/resource';
import { runChange } from '../../forms/data';
import { Icon, type IconName } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Head, Tabs } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatBytes, formatTime } from '../../words/format';
import { t } from '../../texts/gallery';
import { t as imports } from '../../texts/machine-import';
import { t as placeNames } from '../../texts/places';
import { t as links } from '../../texts/pve-links';
import { onlineNodes, type Stock } from './create';
import './create.css';
import { importRefusal, PVE_PLACE } from '../import/pve-links';

interface Shelf {
    title: string;
    /** Without it, a tile shows the first letter of its title. */
    icon?: IconName;
    tiles: Tile[];
}

type Props = { kind: GuestKind; stock: Stock };

const STORAGE = 'POST /nodes/{node}/storage/{storage}';

function addressOf({ kind, stock }: Props, params: Record<string, string>): string {
    return `/create/${kind}?${new URLSearchParams({ node: stock.node, ...params })}`;
}

function catalogueTiles(props: Props, kind: string = props.kind): Tile[] {
    const stateOf = ({ ctime, size }: Stock['images'][number]) => {
        if (ctime) return t('downloaded', { time: formatTime(ctime) });
        return size ? t('willDownloadSize', { size: formatBytes(size) }) : t('willDownload');
    };
    return props.stock.images
        .filter((image) => image.kind === kind && !isDriverIso(image.id!))
        .map((image) => ({
            title: image.title!,
            detail: stateOf(image),
            href: addressOf(props, { image: image.id! }),
            words: image.id,
            hidden: !image.featured,
            refusal: image.volid ? undefined : lacks('GET /nodes/{node}/images/check'),
        }));
}

function volumeTiles(props: Props, volumes: string[]): Tile[] {
    const known = new Set(
        props.stock.images
            .filter((image) => image.featured && [props.kind, 'iso'].includes(image.kind!))
            .map((image) => image.volid),
    );
    return volumes
        .filter((volid) => !known.has(volid) && !isDriverIso(volid))
        .map((volid) => ({
            title: fileOf(volid),
            detail: t('onStorage', { storage: volid.split(':')[0] }),
            href: addressOf(props, { image: volid }),
        }));
}

function templateTiles(kind: GuestKind): Tile[] {
    return (resourcesOf(kind === 'vm' ? 'qemu' : 'lxc') as Guest[])
        .filter((guest) => guest.template)
        .map((guest) => ({
            title: guest.name,
            detail: t('cloneIt', { vmid: guest.vmid }),
            href: `/guest/${guest.vmid}?action=clone`,
            refusal: lacksOn(guest, 'POST ~/clone'),
        }));
}

function transferRefusal({ stock: { node } }: Props, action?: string): string | undefined {
    return action && lacks(`${STORAGE}/${action === 'upload' ? 'upload' : 'download-url'}`, { node });
}

function vmShelves(props: Props): Shelf[] {
    const tile = (title: string, detail: string, params: Record<string, string>) => ({
        title,
        detail,
        href: addressOf(props, params),
        refusal: transferRefusal(props, params.action),
    });
    const installers = [
        tile(t('windows'), t('windowsDetail'), { preset: 'windows-11' }),
        ...catalogueTiles(props, 'iso'),
        ...volumeTiles(props, props.stock.isos),
        tile(t('otherIso'), t('otherIsoDetail'), { preset: 'linux' }),
    ];
    const others = [
        tile(t('uploadIso'), t('fromComputer'), { action: 'upload', for: 'iso' }),
        tile(t('uploadDisk'), t('fromComputer'), { action: 'upload', for: 'import' }),
        tile(t('fromUrl'), t('byNode'), { action: 'download', for: 'iso' }),
        {
            title: imports('title'),
            detail: imports('tileDetail'),
            href: `/create/import?node=${props.stock.node}`,
            words: 'esxi ovf',
        },
        ...(importRefusal()
            ? []
            : [
                  {
                      title: placeNames('importPve'),
                      detail: links('tileDetail'),
                      href: PVE_PLACE,
                      words: 'pve',
                  },
              ]),
    ];
    return [
        { title: t('cloudImages'), tiles: catalogueTiles(props) },
        { title: t('installers'), icon: 'cd', tiles: installers },
        { title: t('ownImages'), icon: 'storage', tiles: volumeTiles(props, props.stock.volumes) },
        { title: t('ownTemplates'), icon: 'template', tiles: templateTiles('vm') },
        { title: t('bringOwn'), icon: 'plus', tiles: others },
    ];
}

function containerShelves(props: Props): Shelf[] {
    const others = [
        {
            title: t('oci'),
            detail: t('ociDetail'),
            href: addressOf(props, { preset: 'container' }),
            words: 'docker',
            refusal: lacks(`${STORAGE}/oci-registry-pull`, { node: props.stock.node }),
        },
        {
            title: t('uploadTemplate'),
            detail: t('fromComputer'),
            href: addressOf(props, { action: 'upload', for: 'vztmpl' }),
            refusal: transferRefusal(props, 'upload'),
        },
        {
            title: t('fromUrl'),
            detail: t('byNode'),
            href: addressOf(props, { action: 'download', for: 'vztmpl' }),
            refusal: transferRefusal(props, 'download'),
        },
    ];
    return [
        { title: t('cloudImages'), tiles: catalogueTiles(props) },
        { title: t('ownImages'), icon: 'storage', tiles: volumeTiles(props, props.stock.volumes) },
        { title: t('ownTemplates'), icon: 'template', tiles: templateTiles('ct') },
        { title: t('bringOwn'), icon: 'plus', tiles: others },
    ];
}

function Tiles({ title, icon, tiles }: Shelf) {
    return (
        <section class="stack">
            <h2>{title}</h2>
            <div class="tiles">
                {tiles.map((tile) => (
                    <a key={tile.href} class="tile" href={tile.href}>
                        <span class="tile-mark" aria-hidden="true">
                            {icon ? <Icon name={icon} /> : [...tile.title][0]?.toUpperCase()}
                        </span>
                        <b>{tile.title}</b>
                        <small>{tile.detail}</small>
                    </a>
                ))}
            </div>
        </section>
    );
}

/** The node asks the server for its list only when somebody wants it. */
function MoreTemplates({ stock: { node, images } }: Props) {
    const isAllowed = may('POST /nodes/{node}/images/update', { node });
    const templates = images.filter((image) => image.kind === 'ct');
    if (!isAllowed || templates.length === 0 || templates.some((image) => image.size)) return null;
    const run = () => void runChange(t('loadAll'), call('POST /nodes/{node}/images/update', { node }));
    return <Note tone="info" text={t('loadAllWhy')} cure={{ label: t('loadAll'), run }} />;
}

export function NodeChooser({ node }: { node: string }) {
    const nodes = onlineNodes();
    if (nodes.length < 2) return null;
    return (
        <label class="check">
            {common('node')}
            <select value={node} onChange={(event) => setQuery({ node: event.currentTarget.value })}>
                {nodes.map((name) => (
                    <option key={name}>{name}</option>
                ))}
            </select>
        </label>
    );
}

export function Gallery(props: Props) {
    const [text, setText] = useState('');
    const shelves = (props.kind === 'vm' ? vmShelves : containerShelves)(props)
        .map((shelf) => ({ ...shelf, tiles: searchTiles(shelf.tiles, text) }))
        .filter((shelf) => shelf.tiles.length > 0);
    const tabs = (['vm', 'ct'] as const).map((kind) => ({
        href: addressOf({ ...props, kind }, {}),
        label: t(kind),
        current: kind === props.kind,
    }));
    const noDownload = lacks('GET /nodes/{node}/images/check');
    const openFirst = (event: KeyboardEvent) => {
        if (event.key === 'Enter' && shelves.length > 0) go(shelves[0].tiles[0].href);
    };
    return (
        <>
            <Head title={t('newGuest')}>
                <NodeChooser node={props.stock.node} />
            </Head>
            <Tabs label={t('newGuest')} tabs={tabs} />
            <div class="page">
                <input
                    class="gallery-search"
                    type="search"
                    aria-label={t('search')}
                    placeholder={t('search')}
                    value={text}
                    onInput={(event) => setText(event.currentTarget.value)}
                    onKeyDown={openFirst}
                />
                {shelves.map((shelf) => (
                    <Tiles key={shelf.title} {...shelf} />
                ))}
                {shelves.length === 0 && <p class="muted">{t('noMatch')}</p>}
                {noDownload && <Note tone="info" text={`${t('noDownloads')} ${noDownload}`} />}
                {props.kind === 'ct' && <MoreTemplates {...props} />}
            </div>
        </>
    );
}
