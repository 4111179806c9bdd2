// Prints the totals in the format of Rust's test runner, which `cargo xtask test` adds up.
import type { FullResult, Reporter, TestCase, TestResult } from '@playwright/test/reporter';

export default class Summary implements Reporter {
  #counts = { passed: 0, failed: 0, skipped: 0 };

  onTestEnd(_test: TestCase, { status }: TestResult) {
    this.#counts[status === 'passed' || status === 'skipped' ? status : 'failed'] += 1;
  }

  onEnd({ status }: FullResult) {
    const { passed, failed, skipped } = this.#counts;
    const verdict = status === 'passed' ? 'ok' : 'FAILED';
    console.log(`test result: ${verdict}. ${passed} passed; ${failed} failed; ${skipped} ignored;`);
  }
}
