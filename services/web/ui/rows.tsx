// A long list of which only the visible rows exist.
import { cloneElement, type ComponentChildren, type RefObject, type VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { density } from '../app/settings';
import { assignSlots, type Slots } from '../core/guest/slots';

const SPARE_ROWS = 4;
const SETTLE_MS = 150;
const scrollTops = new Map<string, number>();

/** Scales a height in pixels by the user's density and by the browser's font size. */
export function rowHeight(pixels: number): number {
    const scale = parseFloat(getComputedStyle(document.documentElement).fontSize) / 16;
    return Math.round((pixels + (density.value === 'roomy' ? 8 : 0)) * scale);
}

interface RowsProps {
    /** The list keeps its scroll position under this name. */
    name: string;
    label: string;
    count: number;
    height: number;
    /** Returns an element with a key and this style. It must keep no state, because another row may reuse it. */
    row: (index: number, style: string, isNearest: boolean) => VNode;
    /** Rows with the same shape have the same elements, so one is cheap to turn into the other. */
    shape?: (index: number) => unknown;
    /** The row of column heads. It makes the list a table. */
    head?: ComponentChildren;
    /** Scrolls to this row when the number changes. row() learns which of the existing rows is nearest to it. */
    reveal?: number;
}

/**
 * Lets new rows reuse the elements of old ones. Moving an element is as slow as making it, so the elements keep their
 * order while the list scrolls. Afterwards they get the order of the rows, which Tab and screen readers follow.
 */
function useRecycled(
    rows: VNode[],
    shapes: unknown[],
    body: RefObject<HTMLElement | null>,
    top: number,
): VNode[] {
    const slots = useRef<Slots>(new Map());
    const [settledTop, setSettledTop] = useState(top);
    const isPressed = () => body.current?.matches(':active');
    const focused = body.current?.contains(document.activeElement) && (document.activeElement as HTMLElement);
    useLayoutEffect(() => {
        if (top === settledTop) return;
        // A move would swallow the click.
        const timer = setInterval(() => isPressed() || setSettledTop(top), SETTLE_MS);
        return () => clearInterval(timer);
    }, [top, settledTop]);
    useLayoutEffect(() => {
        if (focused && document.activeElement === document.body) focused.focus({ preventScroll: true });
    });
    const byKey = new Map(rows.map((row) => [row.key as unknown, row]));
    const keys = [...byKey.keys()];
    // A button that the user is about to press must not become the button of another row.
    const reuses = !focused && !isPressed();
    const assigned = assignSlots(slots.current, new Map(keys.map((key, at) => [key, shapes[at]])), reuses);
    slots.current = top === settledTop ? new Map(keys.map((key) => [key, assigned.get(key)!])) : assigned;
    return [...slots.current].map(([key, slot]) => cloneElement(byKey.get(key)!, { key: slot.id }));
}

export function Rows({ name, label, count, height, row, shape, head, reveal = -1 }: RowsProps) {
    const box = useRef<HTMLDivElement>(null);
    const body = useRef<HTMLDivElement>(null);
    const [top, setTop] = useState(scrollTops.get(name) ?? 0);
    const [visible, setVisible] = useState(innerHeight);
    const onScroll = () => {
        scrollTops.set(name, box.current!.scrollTop);
        setTop(box.current!.scrollTop);
    };
    useLayoutEffect(() => {
        const element = box.current!;
        element.scrollTop = top;
        onScroll();
        const observer = new ResizeObserver(() => setVisible(element.clientHeight));
        observer.observe(element);
        return () => observer.disconnect();
    }, []);
    useLayoutEffect(() => {
        if (reveal < 0) return;
        const element = box.current!;
        const lowest = body.current!.offsetTop + (reveal + 1) * height - element.clientHeight;
        element.scrollTop = Math.min(reveal * height, Math.max(element.scrollTop, lowest));
    }, [reveal]);
    const first = Math.max(0, Math.floor(top / height) - SPARE_ROWS);
    const end = Math.min(count, first + Math.ceil(visible / height) + 2 * SPARE_ROWS);
    const nearest = Math.max(first, Math.min(end - 1, reveal));
    const rows = [];
    for (let index = first; index < end; index++)
        rows.push(row(index, `top:${index * height}px;height:${height}px`, index === nearest));
    const shapes = rows.map((_, at) => shape?.(first + at));
    const recycled = useRecycled(rows, shapes, body, top);
    const table = head ? ({ role: 'table', 'aria-label': label, 'aria-rowcount': count + 1 } as const) : {};
    return (
        <div class="rows" ref={box} onScroll={onScroll} {...table}>
            {head}
            <div
                class="rows-body"
                role={head ? 'rowgroup' : 'list'}
                style={{ height: `${count * height}px` }}
                ref={body}
            >
                {recycled}
            </div>
        </div>
    );
}
