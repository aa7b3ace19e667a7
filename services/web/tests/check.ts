// What the unit tests need. tests/web/core_cases.py runs them in Chromium.

const tests: [string, () => unknown][] = [];

export function test(name: string, body: () => unknown): void {
    tests.push([name, body]);
}

export function equal(actual: unknown, expected: unknown): void {
    const [got, wanted] = [actual, expected].map((value) => JSON.stringify(value));
    if (got !== wanted) throw new Error(`got ${got}, expected ${wanted}`);
}

/** Returns the name of each test, with its failure or an empty text. */
export async function runTests(): Promise<[string, string][]> {
    const results: [string, string][] = [];
    for (const [name, body] of tests) {
        try {
            await body();
            results.push([name, '']);
        } catch (error) {
            results.push([name, String(error)]);
        }
    }
    return results;
}
