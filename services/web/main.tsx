// The entry point of index.html.
import './ui/style.css';
import './ui/marks.css';
import { render } from 'preact';
import { startRouter } from './app/router';
import { keepSession } from './app/session';
import { App } from './frame/app';
import { makeUpCluster } from './tests/fake';
import { textsArrived } from './words/words';

if (FAKE) makeUpCluster();
startRouter();
keepSession();
void textsArrived().then(() => render(<App />, document.getElementById('app')!));
