// Keeps a kafkajs consumer from blocking its process. scripts/tidy.mjs requires this import of every test file that creates one.
//
// kafkajs 2.2.4 replaces its fetchers when the list of brokers changes, even if `disconnect` has been called meanwhile. Nothing stops the new
// ones, and their fetches return at once, so they block the event loop for good. A fetch that fails ends them. Other fetches are unchanged.
import kafkajs from 'kafkajs'
import Runner from 'kafkajs/src/consumer/runner.js'

const { fetch } = Runner.prototype
Runner.prototype.fetch = function (nodeId) {
  return this.running ? fetch.call(this, nodeId) : Promise.reject(new kafkajs.KafkaJSError('The consumer has stopped'))
}
