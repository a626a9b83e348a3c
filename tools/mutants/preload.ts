// Preloaded into a test process. Loads the JavaScript on standard input in place of the module whose URL is in
// POTLUCK_MUTATED_URL, so that no file on disk changes. Ends the process at the first failure.
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { afterEach, type TestContext } from 'node:test'

const mutatedUrl = process.env.POTLUCK_MUTATED_URL
const source = readFileSync(0, 'utf8')
let wasLoaded = false

registerHooks({
  load(url, context, nextLoad) {
    if (url !== mutatedUrl) return nextLoad(url, context)
    wasLoaded = true
    return { format: 'module', source, shortCircuit: true }
  },
})

afterEach((context) => {
  const { passed, name } = context as TestContext
  if (passed) return
  console.error(`failed: ${name}`)
  process.exit(1)
})

process.on('exit', () => {
  if (wasLoaded) return
  console.error(`the test does not load ${mutatedUrl}`)
  process.exitCode = 1
})
