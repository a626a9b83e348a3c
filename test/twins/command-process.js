// Runs one command after another with a release's bundled program, for command-runner.ts. Everything but the launcher and the exit
// of the process is the real code.
import { globalAgent } from 'node:http'
import { basename, join } from 'node:path'
import { Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'

const [root] = process.argv.slice(2)
const { runJoined } = await import(pathToFileURL(join(root, 'src/cli/joined.js')).href)
// Each release has a bundle of its own, and so needs a cache of its own.
const cache = process.env.POTLUCK_TEST_SHARED && join(process.env.POTLUCK_TEST_SHARED, `compiled-${basename(root)}`)
const { main, keepCompiled } = runJoined(join(root, 'dist/bundle/main.js'), cache)

function capture(name) {
  const chunks = []
  const stream = new Writable({
    write(chunk, _, done) {
      chunks.push(Buffer.from(chunk))
      done()
    },
  })
  // `main` ends the process only once the output has drained.
  if (name === 'stdout') Object.defineProperty(stream, 'writableLength', { value: 1 })
  Object.defineProperty(process, name, { value: stream, configurable: true })
  return () => Buffer.concat(chunks).toString()
}

process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
process.on('message', async ({ args, cwd, env }) => {
  const [stdout, stderr] = [capture('stdout'), capture('stderr')]
  process.chdir(cwd)
  process.env = env
  process.argv.splice(2, Number.POSITIVE_INFINITY, ...args)
  process.exitCode = 0
  await main()
  keepCompiled()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK']) process.removeAllListeners(signal)
  globalAgent.destroy()
  process.send({ code: process.exitCode, stdout: stdout(), stderr: stderr() })
})
