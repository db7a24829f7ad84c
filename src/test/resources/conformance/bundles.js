// An application can load the Node.js package as CommonJS, from TypeScript and in a bundle. The node and the environment are those
// of features.js. The project directory has esbuild and typescript.
import { equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import * as aitta from 'aitta-client';
import { buildSync } from 'esbuild';

const require = createRequire(import.meta.url);
const project = mkdtempSync(fileURLToPath(new URL('commonjs-', import.meta.url)));
const withoutPackages = mkdtempSync(join(tmpdir(), 'aitta-bundle-'));
const source = join(project, 'app.ts');
const node = (...args) => execFileSync(process.execPath, args, { cwd: project, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });

writeFileSync(join(project, 'package.json'), '{}');
writeFileSync(
  source,
  `import { readFileSync } from 'node:fs';
  import { connect, type Value } from 'aitta-client';
  void (async () => {
    const client = await connect('localhost:' + process.env.PORT, { tls: { ca: readFileSync(process.env.CA!) }, token: process.env.WRITER });
    await client.table().set('bundled', 'works');
    const found: Value | null = await client.table().get('bundled');
    console.log(String(found?.value), await client.table('missing').get('k').catch((error) => error.name));
    await client.close();
  })();`,
);
const OUTPUT = 'works NotFoundError\n';

after(() => [project, withoutPackages].forEach((directory) => rmSync(directory, { recursive: true })));

test('import and require have the same classes', () => {
  equal(require('aitta-client').RejectedError, aitta.RejectedError);
});

test('TypeScript that is compiled to CommonJS', () => {
  node('../node_modules/.bin/tsc', '--strict', '--module', 'commonjs', '--target', 'es2022', '--lib', 'es2022', '--types', 'node', '--skipLibCheck', 'app.ts');
  equal(node('--no-warnings', 'app.js'), OUTPUT);
});

// An ES module has no require, which grpc-js needs for the modules of Node.js.
const REQUIRE = "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

for (const [format, name, banner] of [['cjs', 'app.cjs', ''], ['esm', 'app.mjs', REQUIRE]]) {
  test(`a minified ${format} bundle`, () => {
    const outfile = join(withoutPackages, name);
    buildSync({ entryPoints: [source], bundle: true, minify: true, platform: 'node', format, banner: { js: banner }, outfile });
    equal(node(outfile), OUTPUT);
  });
}
