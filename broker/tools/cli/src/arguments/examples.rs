//! The examples in `--help`. A test runs them in this order, in one directory.

pub(super) const DEV: &str = "Examples:
  strandline dev --ephemeral --free-ports --exec strandline topic list
  echo 'topics: {orders: {partitions: 3}}' > app.yaml
  strandline dev --ephemeral --free-ports --apply app.yaml --exec strandline topic describe orders";

pub(super) const TOPIC_CREATE: &str = "Examples:
  strandline topic create orders --partitions 3 --if-not-exists
  strandline topic create customers --set cleanup.policy=compact
  strandline topic create history --set retention.ms=-1 --set deletion.protection=true";

pub(super) const TOPIC: &str = "Examples:
  strandline topic create orders --partitions 3 --if-not-exists
  strandline topic describe orders
  strandline topic alter orders --set retention.ms=30d
  strandline topic delete 'ord*' --dry-run";

pub(super) const PRODUCE: &str = r#"Examples:
  echo hello | strandline produce orders -k customer-5
  printf 'id;item\n7;tea\n' > orders.csv
  strandline produce orders --input csv --dry-run orders.csv
  strandline produce orders --input csv --key-field id orders.csv
  echo '[{"id": 8}, {"id": 9}]' | gzip | strandline produce orders --input json-values
  strandline produce orders --input whole *.csv"#;

pub(super) const CONSUME: &str = "Examples:
  strandline consume orders --from-timestamp 1h --verbose
  strandline consume orders --key customer-5 --current
  strandline consume orders --where 'value.id > 7'
  strandline consume orders --group billing
  strandline consume orders --output json > orders.jsonl";

pub(super) const GROUP: &str = "Examples:
  strandline group describe billing
  strandline group reset billing --topic orders --to 1h --execute
  strandline group reset billing --topic orders --partition 0 --shift-by 1 --execute";

pub(super) const GROUP_RESET: &str = "Examples:
  strandline group reset billing --topic orders --partition 0 --shift-by 1 --execute
  strandline group reset billing --topic orders --to earliest --export > offsets.csv
  strandline group reset billing --from-file offsets.csv --execute";

pub(super) const QUEUE: &str = "Examples:
  strandline queue create payments --ordered
  strandline queue receive payments --accept
  strandline queue describe payments
  strandline queue put-back payments --execute";

pub(super) const REPLAY: &str = "Examples:
  strandline replay orders --from 7days --out last-week.jsonl
  strandline topic create copy --partitions 3
  strandline replay orders --from 1h --into copy";

pub(super) const SCHEMA: &str = r#"Examples:
  echo '{"type": "record", "name": "C", "fields": [{"name": "age", "type": "int"}]}' > c.avsc
  strandline schema register customers-value c.avsc
  echo '{"age": 42}' | strandline produce customers -k ann --schema customers-value
  strandline consume customers --decode"#;

pub(super) const TIER: &str = "Examples:
  strandline tier offload orders
  strandline tier ls orders
  strandline tier verify";

pub(super) const USER: &str = "Examples:
  echo secret | strandline user create alice
  strandline acl allow alice --consumer --topic orders --group billing";
