//! Defaults that depend on the machine.

use super::machine::Machine;
use super::value::Value;

pub(super) fn memory(machine: &Machine) -> Value {
    Value::Int(i64::try_from(machine.default_memory()).unwrap_or(i64::MAX))
}

pub(super) fn threads(machine: &Machine) -> Value {
    Value::Int(i64::try_from(machine.cpus).unwrap_or(1))
}

pub(super) fn replication_connections(machine: &Machine) -> Value {
    let connections = (machine.cpus as u64 / 2).min(machine.memory_bytes >> 30);
    Value::Int(connections.clamp(1, 16).cast_signed())
}

pub(super) fn writer_threads(machine: &Machine) -> Value {
    Value::Int((machine.memory_bytes >> 30).clamp(1, 2).cast_signed())
}
