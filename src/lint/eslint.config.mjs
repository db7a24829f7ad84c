import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import globals from 'globals';
import typescript from 'typescript-eslint';

// The same as BROWSER in tools/linters.py.
const browser = ['src/main/resources/**', 'src/site/**'];

export default defineConfig(
  js.configs.recommended,
  { files: ['**/*.{ts,mts,cts}'], extends: [typescript.configs.recommended] },
  { ignores: browser, languageOptions: { globals: globals.node } },
  // Some scripts of the tests run in a page.
  { files: [...browser, 'src/test/**'].map((directory) => `${directory}/*.{js,mjs,ts}`), languageOptions: { globals: globals.browser } },
);
