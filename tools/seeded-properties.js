// Preloaded into test files. fast-check takes its seed from the clock unless it is given one, so the same commit could pass one run
// and fail the next. POTLUCK_TEST_SEED tries other cases.
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  const seed = Number(process.env.POTLUCK_TEST_SEED || 1)
  if (!Number.isSafeInteger(seed)) throw new Error('POTLUCK_TEST_SEED must be an integer')
  const { configureGlobal } = await import('fast-check')
  configureGlobal({ seed })
}
