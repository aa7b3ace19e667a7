// The place /create/compose: applies a pasted Compose file after its preview.
import { go } from '../../app/router';
import { nodeNames, storageNames } from '../../forms/choices';
import { Form } from '../../forms/form';
import type { InputProps } from '../../forms/input';
import { TextFile } from '../../forms/text-file';
import { composeInputs, t } from '../../texts/compose';
import { Card, Head } from '../../ui/parts';
import { previewed } from '../../ui/preview';
import { request } from '../../app/api';

const METHOD = 'POST /cluster/compose';
const FILE_ROWS = 18;

export default function CreateCompose() {
    return (
        <div class="page">
            <Head title={t('title')} />
            <Card>
                <Form
                    {...composeInputs()}
                    method={METHOD}
                    title={t('title')}
                    verb={t('preview')}
                    first={['name', 'file', 'dotenv', 'volumes-for-missing']}
                    hide={['folder', 'attachment', 'filled', 'variable']}
                    suggestions={{ name: [] }}
                    choices={{ target: nodeNames(), storage: storageNames() }}
                    controls={{
                        file: (input: InputProps) => <TextFile {...input} rows={FILE_ROWS} />,
                        dotenv: (input: InputProps) => <TextFile {...input} />,
                    }}
                    question={(params) => ({
                        title: t('question'),
                        verb: t('apply'),
                        harmless: true,
                        ...previewed({
                            calls: [(more) => request(METHOD, { ...params, ...more })],
                            name: t('apply'),
                            isLong: true,
                            needsPreview: true,
                        }),
                    })}
                    done={() => t('done')}
                    wait
                    onClose={() => go('/guests')}
                />
            </Card>
        </div>
    );
}
