package io.aitta.partition.transport;

import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ProbeRecord;
import io.aitta.raft.ReadProbe;
import io.aitta.raft.Term;
import io.aitta.storage.journal.JournalFormatException;
import java.util.LinkedHashMap;
import java.util.List;

/** The encoding of a {@link ReadProbe}. Stateless. */
final class ProbeCodec {
    private ProbeCodec() {}

    static ProbeRecord.Builder encode(ReadProbe.Request request) {
        var record = ProbeRecord.newBuilder().setId(request.id());
        request.partitions().forEach(partition -> record.addReplicas(replica(partition)));
        return record;
    }

    static ProbeRecord.Builder encode(ReadProbe.Response response) {
        var record = ProbeRecord.newBuilder().setId(response.id());
        response.terms()
                .forEach((partition, term) ->
                        record.addReplicas(replica(partition).setTerm(term.value())));
        return record;
    }

    static ReadProbe.Request request(ProbeRecord record) {
        return new ReadProbe.Request(
                record.getId(),
                replicasOf(record).stream().map(ProbeCodec::partitionOf).toList());
    }

    static ReadProbe.Response response(ProbeRecord record) {
        var terms = new LinkedHashMap<PartitionId, Term>();
        replicasOf(record).forEach(replica -> terms.put(partitionOf(replica), new Term(replica.getTerm())));
        return new ReadProbe.Response(record.getId(), terms);
    }

    private static List<ProbeRecord.Replica> replicasOf(ProbeRecord record) {
        if (record.getReplicasCount() > ReadProbe.MAX_PARTITIONS) {
            throw new JournalFormatException("probe of " + record.getReplicasCount() + " partitions");
        }
        return record.getReplicasList();
    }

    private static ProbeRecord.Replica.Builder replica(PartitionId partition) {
        return ProbeRecord.Replica.newBuilder()
                .setTable(partition.table())
                .setTableEpoch(partition.tableEpoch())
                .setPartition(partition.partition());
    }

    private static PartitionId partitionOf(ProbeRecord.Replica replica) {
        return new PartitionId(replica.getTable(), replica.getTableEpoch(), replica.getPartition());
    }
}
