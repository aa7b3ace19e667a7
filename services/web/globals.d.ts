// Declarations for what esbuild adds to the language.

/** True only in the build for the benchmark, which can make up guests. */
declare const FAKE: boolean;

declare module '*.css';
