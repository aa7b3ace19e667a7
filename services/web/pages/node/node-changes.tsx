// The changes of a node and of its firewall.
import ChangesTab from '../activity/changes-list';

export default function NodeChanges({ node }: { node: string }) {
    return <ChangesTab object={`node/${node}`} />;
}
