// The shell of a node.
import { ConsolePlace } from '../guest/console-place';

export default function NodeShell({ node }: { node: string }) {
    return <ConsolePlace node={node} />;
}
