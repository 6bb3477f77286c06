import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  // Scripts that have no suffix are checked, too.
  { files: ['**/!(*.*)'] },
  // Everything in src and in the example runs in a browser. Browser tests have code for both sides.
  { files: ['src/**', 'docs/recipes/online/**', 'tests/clients/browser/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['src/**', 'docs/recipes/online/**'], languageOptions: { globals: globals.node } },
];
