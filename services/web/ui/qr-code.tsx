// A QR code. It is black on white in both themes, because scanners expect that.
import { encode } from 'uqr';

export function QrCode({ text, label }: { text: string; label: string }) {
    const { data, size } = encode(text, { border: 4, ecc: 'M' });
    const squares = data.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : '')));
    return (
        <svg
            role="img"
            aria-label={label}
            width="228"
            height="228"
            viewBox={`0 0 ${size} ${size}`}
            shape-rendering="crispEdges"
        >
            <rect width={size} height={size} fill="white" />
            <path d={squares.join('')} fill="black" />
        </svg>
    );
}
