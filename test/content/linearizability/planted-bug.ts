// Starts the program from its source with a planted bug: one member counts as a majority. The checker must reject its histories.
import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    if (!url.endsWith('/src/content/records/rules.ts')) return loaded
    const source = `${loaded.source}`.replace('Math.floor(voters / 2) + 1', '1')
    assert.notEqual(source, `${loaded.source}`)
    return { ...loaded, source }
  },
})
const { main } = await import('../../../src/cli/main.ts')
await main()
