// Makes a globally installed command self-contained. Does nothing when potluck is installed as a dependency.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { globalLink, isGlobalInstall, isTemporaryClone, needsRuntime, root } from './npm.js'

if (existsSync(join(root, 'src/cli/main.ts'))) {
  // `npm install --global .` only links to the checkout. Replace the link with a copy; `npm link` is not affected.
  const link = globalLink()
  if (link && !isTemporaryClone) (await import('./install-copy.js')).installCopy(link)
} else if (isGlobalInstall && needsRuntime()) await import('./install-runtime.js')
