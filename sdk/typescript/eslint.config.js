import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";
import noImportCycles from "./scripts/no-import-cycles.js";

// Rules that need types apply only to the source, because loading the types of the tests' libraries is slow.
export default defineConfig({ ignores: ["dist", "out", "**/*.js"] }, typescript.configs.recommended, {
  files: ["src/**/*.ts"],
  extends: [typescript.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { project: "tsconfig.build.json" } },
  plugins: { local: { rules: { "no-import-cycles": noImportCycles } } },
  rules: {
    "local/no-import-cycles": "error",
    "@typescript-eslint/prefer-promise-reject-errors": ["error", { allowThrowingUnknown: true }],
  },
});
