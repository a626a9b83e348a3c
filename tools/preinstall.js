// Ends an installation on a system that cannot run the program, before lmdb's install script fails there with pages of output.
import { oldGlibc } from '../src/cli/diagnosis.js'

const problem = oldGlibc()
if (problem) {
  console.error(problem)
  process.exit(1)
}
