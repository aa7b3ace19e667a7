// The list of keyboard shortcuts.
import { Card, Facts, Head } from '../../ui/parts';
import { t } from '../../texts/frame';
import { t as placeNames } from '../../texts/places';

export default function Keys() {
    const keys = (...names: string[]) => (
        <span class="row">
            {names.map((name) => (
                <kbd>{name}</kbd>
            ))}
        </span>
    );
    return (
        <>
            <Head title={placeNames('keys')} />
            <div class="page">
                <Card>
                    <Facts
                        facts={[
                            [t('keySearch'), keys('/', 'Ctrl+K')],
                            [t('keyRows'), keys('j', 'k', '↓', '↑')],
                            [t('keySelect'), keys('x')],
                            [t('keyRange'), keys('Shift+J', 'Shift+K')],
                            [t('keyOpen'), keys('Enter')],
                            [t('keyTree'), keys('↓', '↑', '←', '→')],
                            [t('keyClose'), keys('Esc')],
                            [placeNames('keys'), keys('?')],
                        ]}
                    />
                </Card>
            </div>
        </>
    );
}
