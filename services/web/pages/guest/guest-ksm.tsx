// The checkbox for allow-ksm. Its default depends on the VM: the memory of a VM in a pool is not merged.
import { switchValue } from '../../core/form-request';
import { Input, type InputProps } from '../../forms/input';

/** `stored` is the value in the configuration of the VM, if the configuration has one. */
export function ksmBox(input: InputProps, pool: string | undefined, stored?: string) {
    const field = { ...input.field, default: !pool };
    const onChange = (value: string) => input.onChange(switchValue(field, value, stored));
    return <Input {...input} field={field} onChange={onChange} />;
}
