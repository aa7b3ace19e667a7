// The methods that this version of Atoll has. A place or button without its method is not shown.
import type { Api, Method } from '../gen/api';
import names from '../gen/methods.json';

export { call } from './api';

const methods = new Set<string>(names);

export function hasMethod(method: string): boolean {
    return methods.has(method);
}

/** The data that a method returns. */
export type Result<M extends Method> = Api[M]['out'];
