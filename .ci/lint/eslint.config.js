import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  // Scripts that have no suffix are checked, too.
  { files: ['**/!(*.*)'] },
  // Everything in src runs in a browser. Browser tests have code for both sides.
  { files: ['src/**', 'tests/clients/browser/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['src/**'], languageOptions: { globals: globals.node } },
];
