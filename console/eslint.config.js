import { defineConfig } from 'eslint/config';
import typescript from 'typescript-eslint';

export default defineConfig(typescript.configs.recommendedTypeChecked, {
  languageOptions: { parserOptions: { project: 'tsconfig.json' } },
  rules: {
    // Event handlers may be async functions.
    '@typescript-eslint/no-misused-promises': ['error', { checksVoidReturn: false }],
  },
});
