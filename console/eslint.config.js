import typescript from 'typescript-eslint';

export default typescript.config(typescript.configs.recommendedTypeChecked, {
  languageOptions: { parserOptions: { project: 'tsconfig.json' } },
  rules: {
    // Event handlers may be async functions.
    '@typescript-eslint/no-misused-promises': ['error', { checksVoidReturn: false }],
  },
});
