// Shows notes in Markdown. The parser is large, so the page loads the parser only when there are notes to show.
import { lazy } from './lazy';

export const Markdown = lazy(() => import('./markdown-view'), { quiet: true });
