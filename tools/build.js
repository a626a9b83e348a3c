// Builds `dist`: the library with its type declarations, and the bundle that the command runs. `npm run check` checks the types.
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './npm.js'

rmSync(join(root, 'dist'), { recursive: true, force: true })
for (const args of [['node_modules/typescript/bin/tsc', '-p', 'src', '--noCheck'], ['tools/bundle.js']])
  execFileSync(process.execPath, args, { cwd: root, stdio: ['ignore', 2, 2] })
