// Runs a Windows program with pipes and writes its output to files: under Wine, Node.js cannot use descriptors inherited from Linux.
const { spawn } = require('node:child_process')
const { appendFileSync } = require('node:fs')

const [output, program, ...args] = process.argv.slice(2)
const NODE_OPTIONS = `--require ${JSON.stringify(require.resolve('./workarounds.cjs'))}`
const child = spawn(program, args, { env: { ...process.env, NODE_OPTIONS } })
for (const name of ['stdout', 'stderr']) child[name].on('data', (bytes) => appendFileSync(`${output}.${name}`, bytes))
child.on('close', (code) => process.exit(code ?? 1))
