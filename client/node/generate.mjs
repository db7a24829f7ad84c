// Copies the API with its imports into proto/, which the package ships, and generates src/generated from it.
import { execFileSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';

const GOOGLE_FILES = ['api/annotations', 'api/http', 'rpc/code', 'rpc/error_details', 'rpc/status'];
const ADMIN_METHODS = ['CreateTable', 'DropTable', 'ListTables', 'ListNodes', 'GetTopology'];

const template = {
  version: 'v2',
  clean: true,
  inputs: [
    {
      directory: 'proto',
      types: ['aitta.v1.Kv', 'aitta.v1.Locking', ...ADMIN_METHODS.map((name) => `aitta.v1.Admin.${name}`), 'google.rpc.Status', 'google.rpc.ErrorInfo'],
      exclude_types: ['aitta.v1.Kv.Pipeline', 'google.protobuf.MethodOptions'],
    },
  ],
  plugins: [
    {
      local: [process.execPath, 'node_modules/ts-proto/protoc-gen-ts_proto'],
      out: 'src/generated',
      strategy: 'all',
      opt: [
        'env=node',
        'forceLong=bigint',
        'importSuffix=.js',
        'outputJsonMethods=false',
        'outputServices=generic-definitions',
        'removeEnumPrefix=true',
        'useExactTypes=false',
      ],
    },
  ],
};

rmSync('proto', { recursive: true, force: true });
cpSync('../../src/main/proto/aitta/v1', 'proto/aitta/v1', { recursive: true });
for (const name of GOOGLE_FILES) cpSync(`node_modules/google-proto-files/google/${name}.proto`, `proto/google/${name}.proto`);
execFileSync(process.execPath, ['node_modules/@bufbuild/buf/bin/buf', 'generate', '--template', JSON.stringify(template)], { stdio: 'inherit' });
