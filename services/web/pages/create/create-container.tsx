// The place /create/ct.
import { CreateGuest } from './create';

export default function CreateContainer() {
    return <CreateGuest kind="ct" />;
}
