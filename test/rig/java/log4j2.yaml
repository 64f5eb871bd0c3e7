Configuration:
  status: WARN
  Appenders:
    Console: { name: STDERR, target: SYSTEM_ERR, PatternLayout: { pattern: "[%d] %p %m (%c)%n%throwable{short.message}" } }
  Loggers:
    Root: { level: WARN, AppenderRef: [{ ref: STDERR }] }
