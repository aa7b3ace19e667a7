// Declares the two functions of Node.js that the unit tests use. The package @types/node would also declare
// the globals of Node.js, which the page must not use.

declare module 'node:test' {
    export function test(name: string, body: () => unknown): void;
}

declare module 'node:assert' {
    export function deepStrictEqual(actual: unknown, expected: unknown): void;
}
